/* Stands before the C++ of the addon `zookeeper` 7.3.0, which takes a name from V8 that Node.js 26 leaves to NAN. */
#include <nan.h>
using Nan::DEFAULT;
