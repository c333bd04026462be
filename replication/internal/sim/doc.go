// Package sim is a deterministic simulator for whole clusters and their clients.
//
// The nodes are real. The simulator replaces only their sockets, clocks, goroutines and disks, and
// runs everything as events in virtual time. Each seed runs three times: with exclusive locks, with
// holders of all kinds (-sim.shared), and with quorum replication (-sim.quorum). A run depends on
// nothing else, so any failure can be replayed:
//
//	go test ./replication/internal/sim -run Fresh -args -sim.for 1m   # try new seeds
//	go test ./replication/internal/sim -run Fresh -args -sim.seed 17  # replay one, with its trace
//	go test ./replication/internal/sim -run TestStories               # play the scripted scenarios
//
// # Vocabulary
//
//   - A plan holds the options and faults that a seed selects. Its class limits the kinds of
//     fault, and so determines which guarantees must hold.
//   - A story is a script that replaces the random faults and clients. Its clients are called
//     callers. See testdata/stories/README.md.
//   - A machine has clocks and timers. A host is a machine with a disk that can run a node, and a
//     process is one run of that node.
//   - A socket connects a client to a node, and a link connects two nodes. Each is a pair of pipes.
//   - A step is one call into a node. It takes no virtual time, unless it waits for a disk.
//   - A term is the period in which one node is active in one generation.
//   - A trap is a fault that waits for a certain type of frame.
//
// # Files
//
// A run:
//
//	run.go                 the phases: start, faults, heal, settle, wind down, drain
//	plan.go                derives a plan from a seed
//	world.go               the state of a run
//	timeline.go            virtual time and the event queue
//
// The simulated environment:
//
//	machine.go             clocks, timers and pauses
//	host.go                starts, stops and crashes nodes
//	step.go                steps that wait for a disk
//	storage.go             disks
//	network.go             pipes, delays and partitions
//	socket.go              client connections
//	transport.go, link.go  links between nodes
//
// The workload:
//
//	client.go              connects and finds the active node
//	client_call.go         sends and retries requests
//	client_job.go          chooses a client's next action
//	client_limit.go        chooses between readers, writers and semaphores
//	client_lock.go         held locks and the fenced resource
//	witness.go             the client whose locks outlast the run
//	pooljob.go             clients that wait for pools
//	outage.go              faults that must cost no lock
//	leftout.go             a running node that peers lists lack
//	lasting.go             conditions that stay, under which grants must resume
//	fault.go               the kinds of fault and their schedule
//	fault_node.go          crashes, stops, reloads, pauses and clock jumps
//	fault_disk.go          hanging, full and damaged disks, and the operator who accepts a loss
//	fault_network.go       partitions, resets and slow links
//	fault_trap.go          traps
//
// The checks, whose failures name the invariants of docs/internals/architecture.md:
//
//	history.go             the model of tokens, holders and queues
//	check_decisions.go     every decision fits the model
//	check_holders.go       holders tolerate each other, and no place stays unused
//	check_roles.go         the right node is active
//	check_copies.go        standbys have exact copies
//	check_handoff.go       a handoff loses nothing
//	check_restart.go       a restart neither loses nor revives a lock
//	check_memory.go        no grant is lost in silence, and no doubt is false
//	exemption.go           the losses that this check accepts
//	check_history.go       the nodes' histories account for every wait, and say nothing false
//	chronicle.go           the truth for that check
//	check_disk.go          a hanging disk holds up no engine
//	check_conservation.go  nodes leak no resources
//	observe_log.go         passes log events to the checks
//	observe_frames.go      passes frames to the checks
//	sometimes.go           counts the rare situations that runs reach
//
// A quorum run shares the environment and the clients, and is judged by the replies that nodes write:
//
//	quorum_plan.go           its classes and faults
//	quorum_run.go            switches of mode, and recoveries
//	quorum_fault.go          slow, torn, full, damaged and lost disks
//	quorum_check_replies.go  the history of each key, which the tests pass to Porcupine
//	quorum_check_raft.go     one leader in a term, and nothing is sent before it is synced
//	quorum_check_tables.go   all nodes have the same tables, and a new leader has every lock
//
// The files story_*_test.go interpret the stories. The command in branches reports which cluster
// code the simulator reaches.
//
// # Determinism
//
// Code in this package must keep three rules:
//
//  1. All randomness comes from the seed, and all time from the timeline.
//  2. The iteration order of a map never affects the order of events.
//  3. Tracing does not change a run.
//
// Adding or removing a random draw changes the run of every seed, including the regression seeds
// of TestCorpus and TestQuorumCorpus.
package sim
