// Command postraft-proxymap is the front end of postraft: master(8) starts it for the proxymap and proxywrite services in
// master.cf. It passes the listening socket of the service to the agent, which answers Postfix directly, and ends when the
// agent ends. If there is no agent, it answers itself (alone.go). It is installed as postraft_proxymap: see master.Program.
//
//	proxymap   unix  -  -  n  -  1  postraft_proxymap -n proxymap --passthrough proxymap-local
//	proxywrite unix  -  -  n  -  1  postraft_proxymap -n proxywrite --passthrough proxywrite-local
//
// The constant usage lists its options.
//
// The service with the name in proxywrite_service_name can write; all others are read-only. The front end takes its
// settings at its start. postfix reload or a withdrawn approval ends it, and master(8) starts another one for the next client. It also
// passes the agent the files of the SQL and LDAP tables that the agent reads (tablefiles.go).
//
// The agent also sends its warnings about the service, such as unapproved tables, and with the option -v a line for each
// request. They appear in the log of Postfix with the process name of the front end.
package main

import (
	"fmt"
	"os"
	"path/filepath"

	"postraft/cmd/internal/postfixhelp"
	"postraft/dict"
	"postraft/proxy/master"
)

// version is set by the linker.
var version = "unknown"

// usage is the first part of the output of --help. It must name the defer lookup, because "postraft adopt" learns from that whether the
// installed front end can answer it.
const usage = `postraft_proxymap connects Postfix to the postraft agent on this host. master(8)
runs it in place of proxymap(8), so do not start it by hand. It serves
the tables proxy:raft:NAME, and the lookup proxy:raft:` + dict.DeferTable + `.

Options, besides those of all Postfix daemons:
  -n NAME                the service: proxymap reads, and proxywrite also writes
  -v                     log the table, the key and the status of each request
  --passthrough SERVICE  forward lookups in other tables than raft tables to
                         Postfix's own proxymap(8), which runs as this service
  --standby              while the agent is down, answer from its copy of the
                         tables on disk, and keep the shared caches locally
  --run-dir DIR          the agent's run directory (default: ` + defaultRunDir + `)
  --data-dir DIR         the agent's data directory (default: ` + defaultDataDir + `)
  --version              print the version of this program
  -h, --help             print this help

"postraft adopt --apply" configures Postfix for you. To do that by hand:

`

func main() {
	if len(os.Args) == 2 && (os.Args[1] == "--help" || os.Args[1] == "-h") {
		fmt.Println(usage + postfixhelp.Steps)
		return
	}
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
	mailLog := newLog(env, opts)
	s := &service{
		env:              env,
		opts:             opts,
		mailLog:          mailLog,
		log:              newQueuedLog(mailLog.Print),
		findAgentTimeout: findAgentTimeout,
	}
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
