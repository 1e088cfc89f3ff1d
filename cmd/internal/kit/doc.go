// Package kit has what the tests of the programs need to run real processes: agents, Postfix instances, and clients and servers
// that talk to them. The benchmarks use it too, but no released program does.
//
// A test builds its site from these parts, and adds only what is particular to it:
//
//	agent := kit.NewCluster(t, kit.ClusterConfig{Size: 1, Program: kit.Program(t, "postraft")})[0]
//	agent.Start()
//	agent.AwaitReady(1)
//
//	relay := kit.NewRelay(kit.NewPostfix(t))
//	relay.Write("main.cf", relay.BaseSettings()+settings)
//	relay.Write("master.cf", services)
//	relay.Start()
//
// Relay is the fixture for migrating a Postfix instance and sending mail through it. Package sqlkit starts MariaDB and PostgreSQL, and package
// ops/opstest/servertest starts OpenLDAP.
//
// Whatever a function starts is ended when its test ends, and its log is printed if the test has failed. Every wait is for a
// condition, with the patience of package testkit. An agent does much of its work in the background, so call AwaitCaughtUp between the
// set-up of a site and the first fault.
package kit
