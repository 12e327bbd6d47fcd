# Makes dgraft::dependencies, the libraries that libdgraft.a uses. The build and the installed dgraftConfig.cmake both
# include this file, after they have found those libraries.
#
# CMake's imported targets name shared libraries by their paths, which fails with -static. That option can be set for
# one program alone, so this target passes names and lets the linker choose the files. A program loads only the libraries
# that it calls, even if its compiler does not pass --as-needed.

# dgraft_add_dependencies(TARGET...): each TARGET is nng::nng or was made by pkg_check_modules.
function(dgraft_add_dependencies)
    if(TARGET dgraft::dependencies)
        return()
    endif()
    add_library(dgraft::dependencies INTERFACE IMPORTED)
    set(names "")
    set(files "")
    set(indirect "") # needed only by the archives of the libraries
    foreach(target IN LISTS ARGN)
        get_target_property(type ${target} TYPE)
        get_target_property(imported ${target} IMPORTED)
        if(target MATCHES "^PkgConfig::(.*)")
            list(APPEND names ${${CMAKE_MATCH_1}_LIBRARIES})
            list(APPEND files ${${CMAKE_MATCH_1}_LINK_LIBRARIES})
            list(APPEND indirect ${${CMAKE_MATCH_1}_STATIC_LIBRARIES})
        elseif(imported AND type STREQUAL "SHARED_LIBRARY")
            get_target_property(file ${target} LOCATION)
            list(APPEND names nng)
            list(APPEND files "${file}")
            list(APPEND indirect mbedtls mbedx509 mbedcrypto) # Debian's libnng.a needs them, and does not say so
        else() # nng is an archive, or the parent project builds it
            target_link_libraries(dgraft::dependencies INTERFACE ${target})
            continue()
        endif()
        foreach(property INCLUDE_DIRECTORIES COMPILE_DEFINITIONS COMPILE_OPTIONS LINK_OPTIONS)
            get_property(value TARGET ${target} PROPERTY INTERFACE_${property})
            set_property(TARGET dgraft::dependencies APPEND PROPERTY INTERFACE_${property} ${value})
        endforeach()
    endforeach()

    list(FILTER files INCLUDE REGEX "^/")
    list(TRANSFORM files REPLACE "/[^/]*$" "" OUTPUT_VARIABLE folders)
    list(REMOVE_ITEM indirect ${names})
    # A dynamic link must not fail for lack of an archive, so name only those that are installed.
    foreach(name IN LISTS indirect)
        foreach(folder IN LISTS folders CMAKE_C_IMPLICIT_LINK_DIRECTORIES CMAKE_CXX_IMPLICIT_LINK_DIRECTORIES)
            if(EXISTS "${folder}/lib${name}.a")
                list(APPEND names ${name})
                break()
            endif()
        endforeach()
    endforeach()
    # Keep an archive that CMake has chosen, as with CMAKE_FIND_LIBRARY_SUFFIXES.
    foreach(file IN LISTS files)
        if(file MATCHES "/lib([^/]+)\\.a$")
            list(TRANSFORM names REPLACE "^${CMAKE_MATCH_1}$" ":lib${CMAKE_MATCH_1}.a")
        endif()
    endforeach()
    # Without policy CMP0099, link directories do not get past a static library. So name them among the libraries, too,
    # with the RPATH that CMake would make from them.
    list(REMOVE_ITEM folders "" ${CMAKE_C_IMPLICIT_LINK_DIRECTORIES} ${CMAKE_CXX_IMPLICIT_LINK_DIRECTORIES})
    foreach(file IN LISTS files)
        get_filename_component(folder "${file}" DIRECTORY)
        list(FIND folders "${folder}" place)
        if(place GREATER -1)
            target_link_libraries(dgraft::dependencies INTERFACE "-L\"${folder}\"")
            if(CMAKE_MINIMUM_REQUIRED_VERSION VERSION_LESS 3.17 AND NOT file MATCHES "\\.a$"
               AND NOT CMAKE_SKIP_RPATH AND NOT CMAKE_SKIP_BUILD_RPATH)
                target_link_libraries(dgraft::dependencies INTERFACE "-Wl,-rpath,\"${folder}\"")
            endif()
        endif()
    endforeach()
    list(JOIN names ",-l" names) # one argument, which CMake cannot reorder
    target_link_directories(dgraft::dependencies INTERFACE ${folders})
    target_link_libraries(dgraft::dependencies INTERFACE "-Wl,--push-state,--as-needed,-l${names},--pop-state")
endfunction()
