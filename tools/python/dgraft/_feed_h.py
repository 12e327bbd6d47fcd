"""dgraft/feed.h for ctypes. Structs and constants have the header's names, and a test compares them with it."""

from ctypes import CFUNCTYPE, POINTER, Structure, c_bool, c_char, c_int, c_size_t, c_uint64, c_void_p, py_object

from ._library import quick_function

PREFIX = 'dgraft_feed_'

TOPIC_BYTES_MAX = 4096
EVENT, PUT, DELETE, RESET, READY, CURSOR = range(1, 7)


class Cursor(Structure):
    _fields_ = [('cluster', c_uint64), ('index', c_uint64)]


class Event(Structure):
    _fields_ = [('kind', c_int), ('index', c_uint64), ('time_ns', c_uint64), ('topic', POINTER(c_char)),
                ('data', POINTER(c_char)), ('topic_size', c_size_t), ('size', c_size_t)]


Visit = CFUNCTYPE(c_bool, py_object, c_void_p)

read = quick_function(PREFIX + 'read', c_bool, c_void_p, c_size_t, POINTER(Cursor), Visit, py_object)
