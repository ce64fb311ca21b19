from array import array

Columns = tuple[array[int], array[int], array[int], array[int], array[int]]

def add_block(columns: Columns, first_index: int, first_zxid: int, segment: int, offset: int, size: int) -> None: ...
