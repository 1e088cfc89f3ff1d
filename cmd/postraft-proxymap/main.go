// Command postraft-proxymap is the front end of postraft: master(8) starts it for the proxymap and proxywrite services in
// master.cf. It passes the listening socket of the service to the agent, which answers Postfix directly, and ends when the
// agent ends. If there is no agent, it answers itself (alone.go). It is installed as postraft_proxymap: see master.Program.
//
//	proxymap   unix  -  -  n  -  1  postraft_proxymap -n proxymap --passthrough proxymap-local
//	proxywrite unix  -  -  n  -  1  postraft_proxymap -n proxywrite --passthrough proxywrite-local
//
// It accepts the options of all Postfix daemons and these:
//
//	--run-dir DIR         run directory of the agent; default /run/postraft
//	--passthrough SERVICE service name of the stock proxymap(8), which answers for all tables but raft tables
//	--standby             without an agent, answer for raft tables from the standby copy instead of with RETRY
//	--data-dir DIR        data directory of the agent, which has that copy; default /var/lib/postraft
//
// The service with the name in proxywrite_service_name can write; all others are read-only. The front end takes its
// settings at its start. postfix reload or a withdrawn approval ends it, and master(8) starts another one for the next client. It also
// passes the agent the files of the SQL and LDAP tables that the agent reads (tablefiles.go).
//
// The agent also sends its warnings about the service, such as unapproved tables. They appear in the log of Postfix with
// the process name of the front end.
package main

import (
	"fmt"
	"os"
	"path/filepath"

	"postraft/proxy/master"
)

// version is set by the linker.
var version = "unknown"

func main() {
	if len(os.Args) == 2 && os.Args[1] == "--version" {
		fmt.Println(filepath.Base(os.Args[0]), version)
		return
	}
	os.Exit(start(os.Args))
}

// start runs the service and returns the exit status. If a process fails before it has served a client, master(8)
// throttles the service. That is right here, because only the operator can correct the errors that start returns.
func start(argv []string) int {
	env, err := master.ReadEnvironment(os.Getenv)
	if err == nil && !env.Managed {
		fmt.Fprintln(os.Stderr, filepath.Base(argv[0])+":", master.ErrByHand)
		return 64
	}
	opts, argsErr := master.ParseArgs(argv, "run-dir", "data-dir", "passthrough")
	if err == nil {
		err = argsErr
	}
	s := &service{env: env, opts: opts, log: newQueuedLog(newLog(env, opts).Print), findAgentTimeout: findAgentTimeout}
	defer s.log.close()
	if err == nil {
		err = s.run()
	}
	if err != nil {
		s.log.print(master.LevelFatal, err.Error())
		return 1
	}
	return 0
}
