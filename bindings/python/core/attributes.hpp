// bindings/python/core/attributes.hpp – tells the decorator whether an object's attributes are those that it remembers.
// A loop in Python would double the time of a hit on an object with a hundred attributes.
#pragma once

#include "bindings/python/core/interpreter.hpp"

namespace geolru::python {

void define_attributes(PyObject* module);

}  // namespace geolru::python
