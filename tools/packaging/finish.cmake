# CPack runs this between installing the components and packing them.
if(CPACK_GENERATOR STREQUAL "DEB")
    set(packages "")
    foreach(component IN LISTS CPACK_COMPONENTS_ALL)
        string(TOUPPER ${component} upper)
        list(APPEND packages "${component}=${CPACK_DEBIAN_${upper}_PACKAGE_NAME}")
    endforeach()
    execute_process(COMMAND python3 -B "${CMAKE_CURRENT_LIST_DIR}/finish.py" "${CPACK_TEMPORARY_DIRECTORY}"
                            "${CPACK_PACKAGE_VERSION}-${CPACK_DEBIAN_PACKAGE_RELEASE}" "${CPACK_PACKAGE_CONTACT}"
                            ${packages}
                    COMMAND_ERROR_IS_FATAL ANY)
endif()
