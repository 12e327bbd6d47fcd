# Describes the Debian packages for CPack: one for each component of DgraftInstall.cmake. tools/packaging/build builds
# them with Debian's flags and paths. Only packing needs Python and dpkg-dev; tools/packaging/finish.py adds the files
# that `cmake --install` does not install.
set(packaging "${PROJECT_SOURCE_DIR}/tools/packaging")

set(CPACK_GENERATOR DEB)
set(CPACK_SOURCE_GENERATOR "")
set(CPACK_VERBATIM_VARIABLES ON)
set(CPACK_PACKAGE_CONTACT "The dgraft authors <dgraft@packages.example.org>" CACHE STRING "maintainer of the packages")
set(CPACK_COMPONENTS_ALL library dev tools)
set(CPACK_PRE_BUILD_SCRIPTS "${packaging}/finish.cmake")
set(CPACK_STRIP_FILES ON)
set(CPACK_INSTALL_DEFAULT_DIRECTORY_PERMISSIONS
    OWNER_READ OWNER_WRITE OWNER_EXECUTE GROUP_READ GROUP_EXECUTE WORLD_READ WORLD_EXECUTE)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_RELEASE 1)
set(CPACK_DEBIAN_PACKAGE_SOURCE dgraft)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "") # the first line of each description is its summary
set(about "dgraft keeps a program's state on several computers, so that it survives the\nloss of one.\n")

set(CPACK_DEBIAN_LIBRARY_PACKAGE_NAME libdgraft-shared0)
set(CPACK_DEBIAN_LIBRARY_PACKAGE_SECTION libs)
set(CPACK_DEBIAN_LIBRARY_DESCRIPTION "Raft consensus library
${about}
This package has the shared library.")
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS ON)
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS_POLICY "=") # a later version may have another layout: see link_names.h
set(CPACK_DEBIAN_LIBRARY_PACKAGE_CONTROL_EXTRA "${packaging}/scripts/triggers")

# A program that links the archive also links the libraries that it uses. CMake finds them by pkg-config, too.
set(needs "${CPACK_DEBIAN_LIBRARY_PACKAGE_NAME} (= ${PROJECT_VERSION}-${CPACK_DEBIAN_PACKAGE_RELEASE})"
    "libc6-dev | libc-dev" pkgconf libxxhash-dev libsodium-dev)
if(DGRAFT_LIBCRYPTO)
    list(APPEND needs libssl-dev)
endif()
if(DGRAFT_BUS)
    list(APPEND needs libnng-dev)
endif()
list(JOIN needs ", " CPACK_DEBIAN_DEV_PACKAGE_DEPENDS)
set(CPACK_DEBIAN_DEV_PACKAGE_NAME libdgraft-dev)
set(CPACK_DEBIAN_DEV_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_DEV_DESCRIPTION "Raft consensus library - development files
${about}
This package has the headers, the static libraries, the manual pages, and the
protocol core as one C file.")

set(CPACK_DEBIAN_TOOLS_PACKAGE_NAME dgraft-tools)
set(CPACK_DEBIAN_TOOLS_PACKAGE_SECTION database)
set(CPACK_DEBIAN_TOOLS_PACKAGE_DEPENDS adduser)
set(CPACK_DEBIAN_TOOLS_PACKAGE_SUGGESTS bash-completion)
set(CPACK_DEBIAN_TOOLS_PACKAGE_CONTROL_EXTRA
    "${packaging}/scripts/postinst" "${packaging}/scripts/prerm" "${packaging}/scripts/postrm")
set(CPACK_DEBIAN_TOOLS_DESCRIPTION "replicated key-value server, and tool for dgraft clusters
${about}
This package has raftd, a key-value server, with a systemd unit; and raftctl,
which operates any dgraft cluster and reads its files.")

if(TARGET dgraft_sqlite)
    list(APPEND CPACK_COMPONENTS_ALL sqlite)
endif()
set(CPACK_DEBIAN_SQLITE_PACKAGE_NAME dgraft-sqlite)
set(CPACK_DEBIAN_SQLITE_PACKAGE_SECTION database)
# A program that links both libraries would find an older one's functions there, and pass them this one's replica.
set(CPACK_DEBIAN_SQLITE_PACKAGE_BREAKS "${CPACK_DEBIAN_LIBRARY_PACKAGE_NAME} (<< ${PROJECT_VERSION})")
set(CPACK_DEBIAN_SQLITE_PACKAGE_RECOMMENDS "dgraft-tools, sqlite3")
set(CPACK_DEBIAN_SQLITE_PACKAGE_CONTROL_EXTRA "${packaging}/scripts/triggers"
    "${packaging}/scripts/sqlite/postinst" "${packaging}/scripts/sqlite/prerm" "${packaging}/scripts/sqlite/postrm")
set(CPACK_DEBIAN_SQLITE_DESCRIPTION "replicated SQLite behind SQLite's own interface
${about}
This package has an extension for SQLite, a library for LD_PRELOAD, and
dgraft-sqlite, which imports, exports and restores replicated databases, and
runs their members with a systemd unit.")

include(CPack)
