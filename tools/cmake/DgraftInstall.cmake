# What `cmake --install` puts where: headers, libraries, raftd and raftctl, and what CMake and pkg-config need to find
# them. Each library has its own set of targets, so that a user of the core or the shared library needs none of the
# archive's dependencies. The components `library`, `dev`, `tools` and `sqlite` become packages.
#
# The archives carry no flags of ours: warnings are the objects' own affair, and sanitizers stay in the build tree.
include(CMakePackageConfigHelpers)

set(components core)
set(sets dgraftCoreTargets)
set(pcs libdgraft_core)
if(NOT DGRAFT_CORE_ONLY)
    list(APPEND components wire storage node)
    list(APPEND sets dgraftTargets)
    list(APPEND pcs libdgraft libdgraft_test)
endif()
if(TARGET dgraft_shared)
    list(APPEND sets dgraftSharedTargets)
    list(APPEND pcs libdgraft-shared)
endif()
foreach(component IN LISTS components)
    install(DIRECTORY "${PROJECT_SOURCE_DIR}/${component}/include/dgraft" DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}"
            COMPONENT dev FILES_MATCHING PATTERN "*.h")
endforeach()

set_target_properties(dgraft_core PROPERTIES EXPORT_NAME core)
install(TARGETS dgraft_core EXPORT dgraftCoreTargets ARCHIVE DESTINATION "${CMAKE_INSTALL_LIBDIR}" COMPONENT dev
        INCLUDES DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}")
install(FILES "${PROJECT_BINARY_DIR}/core/dgraft_core.c" "${PROJECT_BINARY_DIR}/core/dgraft_core.h"
        DESTINATION "${CMAKE_INSTALL_DATADIR}/dgraft/core" COMPONENT dev)
install(DIRECTORY "${PROJECT_SOURCE_DIR}/docs/examples/core/" DESTINATION "${CMAKE_INSTALL_DATADIR}/dgraft/core"
        COMPONENT dev)
if(TARGET dgraft)
    add_dependencies(dgraft dgraft_test) # for scripts that build some targets by name, and then install
    install(TARGETS dgraft dgraft_test EXPORT dgraftTargets ARCHIVE DESTINATION "${CMAKE_INSTALL_LIBDIR}" COMPONENT dev
            INCLUDES DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}")
endif()
if(TARGET dgraft_shared)
    install(TARGETS dgraft_shared EXPORT dgraftSharedTargets
            LIBRARY DESTINATION "${CMAKE_INSTALL_LIBDIR}" COMPONENT library NAMELINK_COMPONENT dev
            INCLUDES DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}")
endif()
if(TARGET raftd AND TARGET raftctl AND (DGRAFT_TOOLS OR DGRAFT_TESTS)) # fuzzing needs only parts of them
    install(TARGETS raftd raftctl RUNTIME DESTINATION "${CMAKE_INSTALL_BINDIR}" COMPONENT tools)
    cmake_path(SET guard_dir NORMALIZE "${CMAKE_INSTALL_BINDIR}/../libexec/dgraft")
    install(TARGETS lock-guard RUNTIME DESTINATION "${guard_dir}" COMPONENT tools)
    install(FILES "${PROJECT_SOURCE_DIR}/tools/prometheus/dgraft.rules.yml" DESTINATION "${CMAKE_INSTALL_DATADIR}/dgraft"
            COMPONENT tools)
    if(TARGET dgraft_sqlite)
        install(TARGETS dgraft-sqlite dgraft_sqlite dgraft_sqlite_preload COMPONENT sqlite)
        install(DIRECTORY "${PROJECT_SOURCE_DIR}/tools/sqlite/include/dgraft" DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}"
                COMPONENT sqlite)
    endif()
endif()

set(config_dir "${CMAKE_INSTALL_LIBDIR}/cmake/dgraft")
foreach(set IN LISTS sets)
    install(EXPORT ${set} NAMESPACE dgraft:: DESTINATION "${config_dir}" COMPONENT dev)
endforeach()
configure_package_config_file("${CMAKE_CURRENT_LIST_DIR}/dgraftConfig.cmake.in"
                              "${PROJECT_BINARY_DIR}/dgraftConfig.cmake" INSTALL_DESTINATION "${config_dir}")
# Source code that was written for one version compiles with the later ones, also before 1.0.
write_basic_package_version_file("${PROJECT_BINARY_DIR}/dgraftConfigVersion.cmake" COMPATIBILITY SameMajorVersion)
install(FILES "${PROJECT_BINARY_DIR}/dgraftConfig.cmake" "${PROJECT_BINARY_DIR}/dgraftConfigVersion.cmake"
              "${CMAKE_CURRENT_LIST_DIR}/DgraftDependencies.cmake"
        DESTINATION "${config_dir}" COMPONENT dev)

# The .pc files find themselves, so that the tree may be installed under another prefix than was configured, and moved.
set(pc_dir "${CMAKE_INSTALL_FULL_LIBDIR}/pkgconfig")
file(RELATIVE_PATH DGRAFT_PC_PREFIX "${pc_dir}" "${CMAKE_INSTALL_PREFIX}")
string(REGEX REPLACE "/$" "" DGRAFT_PC_PREFIX "${DGRAFT_PC_PREFIX}")
file(RELATIVE_PATH DGRAFT_PC_LIBDIR "${CMAKE_INSTALL_PREFIX}" "${CMAKE_INSTALL_FULL_LIBDIR}")
file(RELATIVE_PATH DGRAFT_PC_INCLUDEDIR "${CMAKE_INSTALL_PREFIX}" "${CMAKE_INSTALL_FULL_INCLUDEDIR}")
set(DGRAFT_PC_LIBS "-pthread")
if(DGRAFT_ATOMIC)
    string(APPEND DGRAFT_PC_LIBS " -latomic")
endif()
if(DGRAFT_BUS)
    # nng has no .pc file. --as-needed stays in effect: Go refuses --push-state, and CMake's pkg_check_modules would move
    # a closing --no-as-needed before the libraries.
    string(APPEND DGRAFT_PC_LIBS " -Wl,--as-needed -lnng")
    find_library(DGRAFT_MBEDTLS mbedtls) # Debian's libnng.a needs it
    mark_as_advanced(DGRAFT_MBEDTLS)
    if(DGRAFT_MBEDTLS)
        set(DGRAFT_PC_PRIVATE " -lmbedtls -lmbedx509 -lmbedcrypto")
    endif()
endif()
if(DGRAFT_LIBCRYPTO)
    set(DGRAFT_PC_REQUIRES " libcrypto")
    set(DGRAFT_PC_OPTIONS "-Wl,--wrap=dgraft_libcrypto_hook ") # see wire/sealing/aes.h
endif()
foreach(pc IN LISTS pcs)
    configure_file("${CMAKE_CURRENT_LIST_DIR}/${pc}.pc.in" "${PROJECT_BINARY_DIR}/${pc}.pc" @ONLY)
    install(FILES "${PROJECT_BINARY_DIR}/${pc}.pc" DESTINATION "${CMAKE_INSTALL_LIBDIR}/pkgconfig" COMPONENT dev)
endforeach()
