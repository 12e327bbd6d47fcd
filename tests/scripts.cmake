# The entries that are scripts around a whole build or the whole tree. They need more packages, and some need root or
# an hour, so a plain `ctest` leaves them out. tests/run and the tiers' presets pass `-C scripts`.
if(DGRAFT_SANITIZE OR CMAKE_CROSSCOMPILING OR NOT DGRAFT_SHARED)
    return()
endif()

# dgraft_add_script(KIND[/NAME] TIER SECONDS WORD... [NEEDS ...] [PROPERTIES ...]): ctest starts long ones first.
function(dgraft_add_script name tier seconds)
    string(REGEX REPLACE "/.*" "" kind ${name})
    dgraft_add_test(${name} SCRIPT TIER ${tier} KIND ${kind} PROPERTIES COST ${seconds} COMMAND ${ARGN})
endfunction()

set(build "${PROJECT_BINARY_DIR}")
set(raftctl $<TARGET_FILE:raftctl>)
set(raftd $<TARGET_FILE:raftd>)
set(installed dgraft dgraft_shared dgraft_core raftd raftctl dgraft-sqlite dgraft_sqlite_preload)
set(gently nice -n 10) # for scripts that only compute: tests in real time come first
set(with_seed tests/support/with_seed)
set(if_permitted tests/support/if_permitted)
set(namespaces --net --mount --pid --fork --mount-proc)
set(staged_faults python3 -B tests/system/web/staged_faults.py ${raftctl} ${raftd} $<TARGET_FILE:faulty_host>)

dgraft_add_script(quickstart/built quick 20 tests/delivery/quickstart/run --build ${build} NEEDS raftd raftctl)

dgraft_add_script(headers ci 10 ${gently} tests/checks/headers.sh)
dgraft_add_script(core-files ci 40 ${gently} tests/delivery/core_files/run)
dgraft_add_script(layers ci 1 tests/checks/layers.py ${build})
dgraft_add_script(modules ci 10 ${gently} tests/checks/modules.sh ${build} NEEDS dgraft dgraft_testing)
dgraft_add_script(protocol ci 1 tests/checks/protocol.sh)
dgraft_add_script(format/changed ci 5 ${gently} tests/checks/format.sh --changed)
dgraft_add_script(scripts/changed ci 60 ${gently} tests/checks/scripts.sh --changed)
dgraft_add_script(tree ci 10 ${gently} tests/checks/tree.sh)
dgraft_add_script(tree/locales ci 1 tests/checks/locales.py)
dgraft_add_script(checks/tiers ci 1 tests/checks/tiers.sh ${build})
dgraft_add_script(containers/manifest ci 1 /usr/bin/python3 -B tests/system/containers/test_manifest.py)
dgraft_add_script(lint/changed ci 150 ${gently} tests/checks/lint.sh ${build} --changed NEEDS dgraft)
dgraft_add_script(mutants/apply ci 5 tests/mutants/run --check)
dgraft_add_script(sim/twice ci 5 tests/protocol/sim/twice $<TARGET_FILE:dgraft_sim>)
dgraft_add_script(python ci 150 tests/delivery/python/run ${build} NEEDS dgraft_shared raftd raftctl)
dgraft_add_test(system/relays SCRIPT TIER ci COMMAND tests/system/callers/relays.py ${build} OnePort
    NEEDS dgraft_shared raftd raftctl PROPERTIES COST 15)
dgraft_add_script(network/keys ci 5 ${if_permitted} ${namespaces} -- tests/system/network/run --build ${build}
    no_key_listens_only_on_loopback no_key_sends_to_no_peer no_key_asks_no_server NEEDS raftd raftctl)
if(DGRAFT_BUS)
    dgraft_add_script(network/family ci 1 ${if_permitted} --net -- tests/system/network/family.sh ${raftctl} ${raftd}
        NEEDS raftd raftctl)
endif()
set(compat_in_ci upgrade replicas callers binaries lists stored)
dgraft_add_script(compat/main ci 200 tests/delivery/compat/run --build ${build} ${compat_in_ci}
    NEEDS ${installed} PROPERTIES PROCESSORS 2 TIMEOUT ${DGRAFT_LONG_HANG_SECONDS})

dgraft_add_script(campaign search 300 ${with_seed} tests/protocol/sim/run_campaign $<TARGET_FILE:dgraft_sim>)
dgraft_add_script(explore search 200 tests/protocol/explore/run $<TARGET_FILE:dgraft_explore>)
dgraft_add_script(mutants/rotate search 600 tests/mutants/rotate NEEDS dgraft_sim)

dgraft_add_script(compat/others deliver 300 tests/delivery/compat/run --build ${build} --except ${compat_in_ci}
    NEEDS ${installed} PROPERTIES PROCESSORS 2)
dgraft_add_script(format/all deliver 30 ${gently} tests/checks/format.sh)
dgraft_add_script(scripts/all deliver 80 ${gently} tests/checks/scripts.sh)
dgraft_add_script(install deliver 100 tests/delivery/install/run.sh ${build} NEEDS ${installed})
dgraft_add_script(install/link_it deliver 60 ${gently} tests/delivery/install/link_it)
dgraft_add_script(embed deliver 200 ${gently} tests/delivery/embed/run)
dgraft_add_script(embed/make deliver 100 ${gently} tests/delivery/embed/by_make)
dgraft_add_script(symbols/prefix deliver 1 tests/checks/symbols.sh $<TARGET_FILE:dgraft> $<TARGET_FILE:dgraft_core>
    $<TARGET_FILE:dgraft_record> $<TARGET_FILE:dgraft_wire> $<TARGET_FILE:dgraft_storage> $<TARGET_FILE:dgraft_node>
    $<TARGET_FILE:dgraft_test>)
dgraft_add_script(symbols/shared deliver 20 tests/delivery/shared_library/run ${build} NEEDS ${installed})
dgraft_add_script(symbols/declared deliver 10 tests/delivery/symbols/run.sh ${build} NEEDS ${installed})
dgraft_add_script(purity deliver 1 tests/checks/purity.sh $<TARGET_FILE:dgraft_core>)
dgraft_add_script(packages deliver 60 ${gently} tests/delivery/packages/run ${build} NEEDS ${installed})
dgraft_add_script(lint/cppcheck deliver 100 ${gently} tests/checks/lint.sh ${build} --cppcheck)
dgraft_add_script(checks/offenders deliver 60 ${gently} tests/checks/selftest.sh ${build} NEEDS dgraft)
dgraft_add_script(quickstart/readme deliver 200 tests/delivery/quickstart/run)
dgraft_add_script(quickstart/decimal_comma deliver 10 tests/delivery/quickstart/decimal_comma ${build} NEEDS raftd raftctl)

set(cluster --build ${build} NEEDS raftd raftctl dgraft_relay cluster_clients cluster_history PROPERTIES PROCESSORS 3)
dgraft_add_script(cluster/faults system 60 tests/system/cluster/drawn ${cluster})
dgraft_add_script(cluster/operator system 60 tests/system/cluster/drawn --operator ${cluster})
dgraft_add_script(network system 600 ${if_permitted} ${namespaces} -- tests/system/network/run --build ${build}
    NEEDS raftd raftctl dgraft_relay forwarded_load caller_service caller_client PROPERTIES PROCESSORS 3)
dgraft_add_script(platforms/armhf system 80 ${gently} tests/delivery/platforms/armhf_syntax.py ${build})
dgraft_add_script(platforms/others system 900 tests/delivery/platforms/run i386 python mixed PROPERTIES RUN_SERIAL ON)
dgraft_add_script(web/promtool system 10 tests/system/prometheus/run $<TARGET_FILE:replica_metrics>)
dgraft_add_script(web/clients system 30 python3 -B tests/system/web/real_clients.py ${raftctl} ${raftd})
dgraft_add_script(web/faults system 100 ${staged_faults} PROPERTIES PROCESSORS 3)
dgraft_add_script(wireshark/calls system 5 tests/system/wireshark/calls.sh)
dgraft_add_script(wireshark/cluster system 20 ${if_permitted} --net -- tests/system/wireshark/run.sh ${build}
    NEEDS raftd raftctl)
dgraft_add_script(transports/bus system 20 tools/quickstart --build ${build} --carrier bus NEEDS raftd raftctl)
dgraft_add_script(transports/survey system 20 tools/quickstart --build ${build} --carrier survey NEEDS raftd raftctl)
if(DGRAFT_BUS)
    dgraft_add_script(transports/newest_nng system 120 tests/system/network/newest_nng ${build}
        NEEDS raftd test_wire test_wire_names replica_over_nng history_bus history_survey PROPERTIES PROCESSORS 2)
endif()

# dgraft_add_extra(KIND[/NAME] WORD... [NEEDS ...]): these keep a machine busy, so they run one at a time.
function(dgraft_add_extra name)
    dgraft_add_script(${name} extra 0 ${ARGN} PROPERTIES RUN_SERIAL ON)
endfunction()

foreach(release bookworm trixie)
    dgraft_add_extra(debian/${release} ${if_permitted} root ${namespaces} -- tests/delivery/packages/debian ${release})
endforeach()
set(parts bank scripts large programs)
foreach(part cpython logic)
    string(TOUPPER DGRAFT_${part} variable)
    if(NOT "$ENV{${variable}}" STREQUAL "")
        list(APPEND parts ${part})
    endif()
endforeach()
foreach(part IN LISTS parts)
    dgraft_add_extra(sqlite-long/${part} tests/system/sqlite/long ${build} ${part} NEEDS sqlite_programs)
endforeach()
if(TARGET dgraft_sqlite_sim)
    cmake_host_system_information(RESULT cores QUERY NUMBER_OF_LOGICAL_CORES)
    dgraft_add_extra(sqlite-long/sim ${with_seed} $<TARGET_FILE:dgraft_sqlite_sim> --seeds 5000 --jobs ${cores} --from)
endif()
dgraft_add_extra(containers ${if_permitted} root ${namespaces} -- env DGRAFT_BUILD=${build} PYTHONPATH=tests/system/sqlite
    unshare ${namespaces} --kill-child /usr/bin/python3 -B tests/system/containers/recipe.py -v NEEDS sqlite_programs)
dgraft_add_extra(alerts-live ${staged_faults} --live)
if(TARGET lmdb_member)
    dgraft_add_extra(lmdb-long ${with_seed} tests/system/lmdb/no_room.py $<TARGET_FILE:lmdb_member> ${raftctl}
        --rounds 5 --seed)
else()
    dgraft_add_skipped_test(lmdb-long extra liblmdb-dev KIND lmdb-long)
endif()
if(TARGET leveldb_member)
    dgraft_add_extra(leveldb-long ${with_seed} tests/system/leveldb/restarts.py $<TARGET_FILE:leveldb_member> ${raftctl}
        --rounds 10 --seed)
else()
    dgraft_add_skipped_test(leveldb-long extra libleveldb-dev KIND leveldb-long)
endif()
dgraft_add_extra(callers-long tests/system/callers/scenes.py ${build}/tests/system/callers --long Kills Crowd
    NEEDS callers_programs)
dgraft_add_extra(tunnels-long tests/system/callers/tunnels.py ${build} --long NEEDS callers_programs raftd raftctl)
dgraft_add_extra(tunnels-long/relays tests/system/callers/relays.py ${build} NEEDS dgraft_shared raftd raftctl)
dgraft_add_extra(lint/all tests/checks/lint.sh ${build} --all NEEDS dgraft)
dgraft_add_extra(core-mistakes tests/delivery/core_files/mistakes)
dgraft_add_extra(sdist tests/delivery/python/sdist)
