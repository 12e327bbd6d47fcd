# The cluster of dgraft/test_cluster.h. The simulators use sim/, too.
dgraft_component(testing SEES node LINKS PkgConfig::DGRAFT_XXHASH SOURCES
    sim/sim_disk.c sim/sim_disk_crash.c sim/sim_disk_inodes.c sim/sim_network.c sim/sim_queue.c sim/sim_sockets.c
    sim/sim_task.c
    cluster.c cluster_caller.c cluster_events.c cluster_faults.c cluster_members.c cluster_report.c cluster_system.c)
