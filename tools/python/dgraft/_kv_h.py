"""dgraft/kv.h for ctypes. Constants have the header's names, and a test compares them with it."""

from ctypes import CFUNCTYPE, POINTER, c_bool, c_char_p, c_int, c_size_t, c_uint, c_void_p, py_object

from . import _feed_h
from ._library import function, opening_function

PREFIX = 'dgraft_kv_'

WHY_BYTES = 512
DONE, NOT_DONE, UNKNOWN, NOT_FOUND, CONDITION_FAILED = range(5)

Visit = CFUNCTYPE(c_bool, py_object, c_void_p, c_size_t, c_void_p, c_size_t)
_bytes = c_char_p, c_size_t

open = opening_function(PREFIX + 'open', c_char_p, c_char_p, c_uint, c_char_p)
get = function(PREFIX + 'get', c_int, c_void_p, *_bytes, POINTER(c_void_p), POINTER(c_size_t), c_char_p)
free = function(PREFIX + 'free', None, c_void_p)
put = function(PREFIX + 'put', c_int, c_void_p, *_bytes * 2, c_char_p)
delete = function(PREFIX + 'delete', c_int, c_void_p, *_bytes, c_char_p)
put_if_absent = function(PREFIX + 'put_if_absent', c_int, c_void_p, *_bytes * 2, c_char_p)
put_if_value = function(PREFIX + 'put_if_value', c_int, c_void_p, *_bytes * 3, c_char_p)
delete_if_value = function(PREFIX + 'delete_if_value', c_int, c_void_p, *_bytes * 2, c_char_p)
list = function(PREFIX + 'list', c_int, c_void_p, *_bytes, Visit, py_object, c_char_p)
list_keys = function(PREFIX + 'list_keys', c_int, c_void_p, *_bytes, Visit, py_object, c_char_p)
watch = function(PREFIX + 'watch', c_int, c_void_p, *_bytes, POINTER(_feed_h.Cursor), _feed_h.Visit, py_object,
                 c_char_p)
stop = function(PREFIX + 'stop', None, c_void_p)
close = function(PREFIX + 'close', None, c_void_p)
