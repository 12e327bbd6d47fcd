# The simulated disk, network, queue and tasks.
dgraft_component(testing INCLUDE sim SEES node LINKS PkgConfig::DGRAFT_XXHASH SOURCES
    sim/sim_disk.c sim/sim_disk_crash.c sim/sim_disk_inodes.c sim/sim_network.c sim/sim_queue.c sim/sim_sockets.c
    sim/sim_task.c)
