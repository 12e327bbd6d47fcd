set(with_names udp_move udp_names)
if(DGRAFT_BUS)
    list(APPEND with_names bus_names)
else()
    dgraft_omit_tests(bus bus_inbox bus_links bus_names bus_silence nng_start survey)
endif()

add_library(held_clock OBJECT held_clock.c)
dgraft_compile_options(held_clock)
target_compile_definitions(held_clock PRIVATE _GNU_SOURCE)
target_link_libraries(held_clock PRIVATE dgraft::wire)
target_link_options(held_clock INTERFACE -Wl,--wrap=clock_gettime)

# fake_names.c replaces getaddrinfo and bind.
dgraft_test_program(wire_names FILES ${with_names} SOURCES fake_names.c LINKS held_clock dgraft::wire)
dgraft_test_program(wire SLOWER fragment_loss SPLIT transports closing
                    SOURCES bus_rig.c raw_frame.c lossy_net.c transport_kinds.c
                    LINKS held_clock dgraft::wire PkgConfig::XXHASH
                    DEFINES WIRE_FORMAT_DOCUMENT="${PROJECT_SOURCE_DIR}/docs/wire-format.md"
                            RELAY_STREAM="${CMAKE_CURRENT_SOURCE_DIR}/0.7.0-relay.stream"
                            WIRESHARK_DISSECTOR="${PROJECT_SOURCE_DIR}/tools/wireshark/dgraft.lua")
if(DGRAFT_BUS)
    target_compile_definitions(test_wire PRIVATE DGRAFT_TEST_BUS)
    target_link_libraries(test_wire PRIVATE nng::nng)
    target_link_options(test_wire PRIVATE -Wl,--wrap=nng_dialer_start) # test_bus_silence.c counts the calls
    target_link_options(test_wire PRIVATE -Wl,--wrap=nng_bus0_open) # test_bus_links.c lets it fail
    target_link_options(test_wire PRIVATE -Wl,--wrap=pthread_create) # test_nng_start.c lets it fail
    set_tests_properties(unit/transports unit/transports_closing unit/bus unit/bus_inbox unit/bus_links unit/bus_names
        unit/bus_silence unit/nng_start unit/survey PROPERTIES ENVIRONMENT "${DGRAFT_NNG_LEAKS}")
endif()

dgraft_test_helper(seal_cost EXCLUDE_FROM_ALL LINKS harness dgraft::wire)

dgraft_long_tests(25 unit/transports)
