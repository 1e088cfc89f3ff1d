// Command bench measures what a site notices of postraft, beside the programs that would do the same work.
//
//	make bench                                       all scenarios
//	make bench BENCH='--only lookups --rounds 3'     some of them
//	make bench BENCH=--help                          what there is
//
// Each scenario prints a table. Two programs are measured in turn, in every round of the same run, because the pace of a
// machine changes from minute to minute. The table shows medians. Behind the ratio of the two programs are the lowest and the
// highest ratio of all rounds. A program that is not installed is left out, and the output says so.
//
// The clients are goroutines of this program. Each sends one request, waits for the reply and checks it. They run on the
// same machine as the servers, so their own work hides a part of the difference between two servers.
//
// The agents and the databases keep their files below TMPDIR, or /var/tmp. It must be on a disk like that of the relays: updates wait
// for the disk. The queues of Postfix are in /dev/shm, if that has 2 GiB free and can run programs.
package main
