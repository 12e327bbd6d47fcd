# Besides their own labels, the tests of a folder have its name as a label: ctest -L storage.
foreach(folder core record wire storage node tools)
    add_subdirectory(${folder})
    set_property(DIRECTORY ${folder} PROPERTY LABELS ${folder})
endforeach()
