// Package frontend decides whether the configuration of Postfix leads a lookup in a raft table to a given agent.
//
// Such a lookup follows a chain of names, any of which can be wrong:
//
//	main.cf     virtual_alias_maps = proxy:raft:virtual
//	            proxymap_service_name = proxymap
//	master.cf   proxymap unix - - n - 1 postraft_proxymap -n proxymap --run-dir /run/postraft --passthrough proxymap-local
//	            proxymap-local unix - - n - - proxymap -n proxymap
//	the agent   listens in /run/postraft
//
// postraft_proxymap is the front end: it hands the socket of its service to the agent. It passes lookups in other tables through to the
// stock proxymap(8), which is Postfix's own. An agent can also provide the socket itself, and master.cf then lacks the service.
//
// Trace follows that chain. The status, "postraft check", "postraft route", "postraft adopt" and the monitor of migrations all use it, so
// they agree. It says what Postfix does once it has loaded the files, and not whether Postfix runs or has been reloaded.
package frontend

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"postraft/dict/maincf"
	"postraft/ops/host/fsutil"
	"postraft/proxy/master"
)

const (
	// HandoffSocket is the socket in the run directory on which an agent accepts front ends.
	HandoffSocket = "handoff.sock"

	stockProgram = "proxymap"
	dialTimeout  = time.Second
)

// An Instance is the configuration of one Postfix instance.
type Instance struct {
	Master maincf.Master
	Value  func(parameter string) string // returns the expanded value of a parameter of main.cf
}

// An Agent says where an agent can be reached.
type Agent struct {
	// RunDir is an absolute path. If it is empty, Trace judges only the text of the configuration, and inspects no file. That suits an
	// agent in another container than Postfix, where the same path means another file.
	RunDir string

	DataDir string   // an absolute path; may be empty
	Sockets []string // on which the agent provides the proxymap services itself
}

// SharesFiles reports whether Trace may inspect the files that the configuration names; see RunDir.
func (a Agent) SharesFiles() bool {
	return a.RunDir != ""
}

// A Need is what Postfix wants from one service.
type Need struct {
	Service        string // such as "proxymap"
	IsWrite        bool   // Postfix updates its caches through it, as through "proxywrite"
	HasOtherTables bool   // it must also serve tables besides raft tables, such as proxy:unix:passwd.byname
}

// An Outcome says where the lookups on a service end.
type Outcome int

// The outcomes. Those from NoService on are faults.
const (
	NotKnown   Outcome = iota // a file or a variable on the way cannot be inspected
	ThisAgent                 // the front end connects to this agent
	OwnSocket                 // this agent provides the socket
	OtherAgent                // another agent of this host answers

	NoService     // nothing provides the socket, so the daemons that need it hang
	BadEntry      // the entry in master.cf cannot work, with the same effect
	Stock         // the stock proxymap(8) answers, which has no raft tables
	NoAgent       // the front end finds no agent, so lookups in raft tables fail
	OnStandby     // the front end finds no agent, and answers from this agent's copy of the tables on disk
	NoPassthrough // raft tables work, but lookups in the other tables fail
)

// IsFault reports whether the operator must correct the configuration.
func (o Outcome) IsFault() bool {
	return o >= NoService
}

// A Path is the result of Trace.
type Path struct {
	Outcome Outcome
	Reason  string // a clause that explains the outcome; empty for ThisAgent and OwnSocket

	HasFrontEnd bool   // master.cf names the front end for the service
	RunDir      string // where the front end looks for an agent; empty if Trace has not come that far
}

func newPath(outcome Outcome, format string, args ...any) Path {
	return Path{Outcome: outcome, Reason: fmt.Sprintf(format, args...)}
}

// Trace returns where the lookups on a service end, with the first broken link if there is one.
func Trace(in Instance, need Need, agent Agent) Path {
	entry, exists := in.service(need.Service)
	if !exists {
		return traceSocket(in, need, agent)
	}
	found := traceEntry(in, entry, need, agent)
	found.HasFrontEnd = IsProgram(entry.Command)
	return found
}

// IsBroken reports whether a service certainly fails to do what the stock proxymap(8) does, wherever the agent is. Its entry or that of
// its passthrough service is then missing, or cannot start.
func IsBroken(in Instance, need Need) bool {
	if entry, exists := in.service(need.Service); exists && in.lacksProgram(entry.Command) {
		return true
	}
	switch Trace(in, need, Agent{}).Outcome {
	case NoService, BadEntry, NoPassthrough:
		return true
	case Stock:
		return !in.IsStockService(need.Service, need)
	default:
		return false
	}
}

// traceSocket is Trace for a service that master(8) does not provide.
func traceSocket(in Instance, need Need, agent Agent) Path {
	if in.IsDisabled(need.Service) && len(agent.Sockets) == 0 {
		return newPath(NoService, "master_service_disable turns the service %s off", need.Service)
	}
	isPath := strings.Contains(need.Service, "/")
	if !isPath && len(agent.Sockets) == 0 {
		return newPath(NoService, "master.cf has no service %s of the type unix", need.Service)
	}

	socket := filepath.Join(in.Value("queue_directory"), "private", need.Service)
	isVisible := agent.SharesFiles() && canInspect(socket)
	isSocket := func(own string) bool { return fsutil.IsSameFile(own, socket) }
	switch {
	case !isVisible && len(agent.Sockets) == 0:
		return newPath(NotKnown, "the agent cannot inspect the socket %s", socket)
	case !isVisible, slices.ContainsFunc(agent.Sockets, isSocket):
		return Path{Outcome: OwnSocket}
	case mayHaveListener(socket):
		return newPath(OtherAgent, "it uses the socket %s", socket)
	default:
		return newPath(NoService, "master.cf has no service %s, and no agent listens on %s", need.Service, socket)
	}
}

// traceEntry is Trace for a service of master.cf.
func traceEntry(in Instance, entry maincf.Service, need Need, agent Agent) Path {
	program := filepath.Join(in.Value("daemon_directory"), entry.Command)
	switch {
	case entry.Private == "n":
		return newPath(BadEntry, "the service %s in master.cf is not private, so Postfix does not find its socket", entry.Name)
	case path.Base(entry.Command) == stockProgram:
		return newPath(Stock, "the service %s in master.cf runs Postfix's own proxymap(8), which has no raft tables", entry.Name)
	case agent.SharesFiles() && in.lacksProgram(entry.Command):
		return newPath(BadEntry, "the service %s in master.cf runs %s, which is missing or not executable", entry.Name, program)
	case !IsProgram(entry.Command):
		return newPath(NotKnown, "the service %s in master.cf runs %s instead of %s", entry.Name, entry.Command, master.Program)
	}

	options, err := ParseEntry(entry)
	if err != nil {
		return newPath(BadEntry, "%s refuses the options of the service %s in master.cf (%v)", master.Program, entry.Name, err)
	}
	if options.Name != entry.Name && in.isWriteService(options) != need.IsWrite {
		return newPath(BadEntry, "the service %s in master.cf has the wrong name in -n %s", entry.Name, options.Name)
	}
	found := traceRunDir(in, options, need, agent)
	mayReachAgent := found.Outcome == ThisAgent || found.Outcome == NotKnown
	if reason := in.passthroughFault(options, need); reason != "" && need.HasOtherTables && mayReachAgent {
		found.Outcome = NoPassthrough
		found.Reason = reason
	}
	return found
}

// traceRunDir is Trace for a front end that starts.
func traceRunDir(in Instance, options master.Options, need Need, agent Agent) Path {
	runDir := in.runDirOf(options)
	if runDir == "" {
		return newPath(NotKnown, "the front end takes %s from the environment of master(8)", runDirVariable)
	}

	var found Path
	switch {
	case isSameDir(runDir, agent.RunDir):
		found = Path{Outcome: ThisAgent}
	case !agent.SharesFiles() || !canInspect(filepath.Join(runDir, HandoffSocket)):
		found = newPath(NotKnown, "the agent cannot inspect the front end's run directory %s", runDir)
	case mayHaveListener(filepath.Join(runDir, HandoffSocket)):
		found = newPath(OtherAgent, "its run directory is %s", runDir)
	default:
		found = newPath(NoAgent, "the service %s in master.cf looks for the agent in %s, but its run directory is %s",
			need.Service, runDir, agent.RunDir)
		if options.Standby && !need.IsWrite && isSameDir(in.dataDirOf(options), agent.DataDir) {
			found.Outcome = OnStandby
		}
	}
	found.RunDir = runDir
	return found
}

// isSameDir compares two directories as files, so that /var/run/postraft equals /run/postraft. Equal names need not exist.
func isSameDir(a, b string) bool {
	return a != "" && (a == b || fsutil.IsSameFile(a, b))
}

// canInspect reports whether this process can tell if a file exists. The front end starts as root, and may see more.
func canInspect(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrPermission)
}

// mayHaveListener reports whether a process listens on a socket, or this one is not allowed to find that out.
func mayHaveListener(socket string) bool {
	conn, err := net.DialTimeout("unix", socket, dialTimeout)
	if err != nil {
		return errors.Is(err, fs.ErrPermission)
	}
	conn.Close()
	return true
}
