package mta

// This file finds out whether the lookups of a Postfix instance reach this agent. Postfix sends each lookup in a "proxy:" table to a
// service, normally "proxymap", or "proxywrite" for a cache. A link is one such service, together with where its lookups end.
//
// Package frontend judges the configuration. This file adds what only a running agent can know: which services the instance needs, which
// other agents the host has had, and what the running front end (the program postraft_proxymap) has found.

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/host/fsutil"
	"postraft/ops/postfix/frontend"
	"postraft/proxy/master"
)

// A Link is a service through which an instance looks up raft tables.
type Link struct {
	frontend.Need
	frontend.Path

	// Advice says how to correct a fault. It is empty for any other outcome.
	Advice string

	// IsDetached is true if the front end runs, but has not found an agent. That is normal while the agent starts.
	IsDetached bool

	raftTables  []string // as main.cf names them, including those that the agent serves under an alias
	otherTables []string
}

// FailingTables returns the tables in which lookups fail because of the link's outcome.
func (l Link) FailingTables() []string {
	switch l.Outcome {
	case frontend.NoService, frontend.BadEntry:
		return slices.Concat(l.raftTables, l.otherTables)
	case frontend.Stock:
		// For an alias, such as proxy:hash:/etc/postfix/virtual, the stock proxymap(8) answers from the original table.
		isAlias := func(table string) bool { return !strings.HasPrefix(dict.TrimProxy(table), dict.RaftType+":") }
		return slices.DeleteFunc(slices.Clone(l.raftTables), isAlias)
	case frontend.NoAgent:
		return l.raftTables
	case frontend.NoPassthrough:
		return l.otherTables
	default:
		return nil
	}
}

// Links returns the links of an instance. It has none if it uses no raft table. A fault harms mail only if Instance.MayBeRunning.
func (h *Host) Links(instance *Instance) []Link {
	if instance.Snapshot == nil {
		return nil
	}
	agent := h.agentFor(instance)
	var links []Link
	for _, link := range instance.neededLinks() {
		if len(link.raftTables) == 0 && !instance.reliesOnFallbacks(link) {
			continue
		}
		link.Path = h.traceFiles(instance, link.Need, agent)
		switch {
		case link.Outcome.IsFault():
			link.Advice = frontend.Advice(instance.configFiles(), link.Need, agent)
		case link.Outcome != frontend.OtherAgent && agent.SharesFiles():
			link = instance.withRunningFrontEnd(link, agent)
		}
		links = append(links, link)
	}
	return links
}

// agentFor returns where an instance can reach this agent. The agent's directories mean nothing to a Postfix that has other files.
func (h *Host) agentFor(instance *Instance) frontend.Agent {
	current, _ := h.current()
	agent := current.settings.Agent
	if !instance.sharesFiles() {
		return frontend.Agent{Sockets: agent.Sockets}
	}
	return agent
}

func (i *Instance) configFiles() frontend.Instance {
	return frontend.Instance{Master: i.Snapshot.Master, Value: i.Config.Value}
}

// reliesOnFallbacks reports whether a link runs the front end for an SQL or LDAP table with a fallback copy. That is the raft table which
// answers while the server is down, and main.cf does not name it.
func (i *Instance) reliesOnFallbacks(link Link) bool {
	entry, _ := i.Snapshot.Master.Find(link.Service + "/unix")
	hasFallback := func(table string) bool { return i.hasFallback(dict.TrimProxy(table)) }
	return frontend.IsProgram(entry.Command) && slices.ContainsFunc(link.otherTables, hasFallback)
}

// traceFiles returns where main.cf and master.cf lead the lookups on a service.
func (h *Host) traceFiles(instance *Instance, need frontend.Need, agent frontend.Agent) frontend.Path {
	hasOwnSockets := len(agent.Sockets) > 0
	if !instance.Config.HasMasterCF() && !hasOwnSockets {
		return frontend.Path{Outcome: frontend.NotKnown, Reason: "there is no master.cf"}
	}
	path := frontend.Trace(instance.configFiles(), need, agent)
	if path.Outcome == frontend.NoService && hasOwnSockets && instance.isMasterGone() {
		return frontend.Path{Outcome: frontend.OwnSocket} // Postfix may run in a container, whose queue directory has the agent's socket.
	}
	return h.withKnownAgents(path)
}

// withRunningFrontEnd corrects a link whose files show no fault, if its front end is looking for the agent in another directory. Postfix
// may not have been reloaded, or may have passed on a directory from its environment.
func (i *Instance) withRunningFrontEnd(link Link, agent frontend.Agent) Link {
	detached, isDetached := master.ReadDetached(i.Config.Value("queue_directory"), link.Service)
	link.IsDetached = isDetached
	if !isDetached || fsutil.IsSameFile(detached.RunDir, agent.RunDir) {
		return link
	}

	running := frontend.Path{
		Outcome: frontend.NoAgent,
		Reason: fmt.Sprintf("the running service %s looks for the agent in %s, but its run directory is %s",
			link.Service, detached.RunDir, agent.RunDir),
	}
	if detached.HasStandby {
		running.Outcome = frontend.OnStandby
	}
	if link.Outcome == frontend.ThisAgent {
		return link.withFault(running, i.reloadAdvice())
	}
	return link.withFault(running, frontend.Advice(i.configFiles(), link.Need, agent))
}

// WithRunningProgram corrects a link whose files lead to this agent, if Postfix has not loaded them and still runs its own proxymap(8).
// Links does not include this step, because it is slow, and needless while a front end is attached.
func (i *Instance) WithRunningProgram(link Link) Link {
	if link.Outcome != frontend.ThisAgent || len(link.raftTables) == 0 || !i.runsStockProxymap(link.Service) {
		return link
	}
	reason := fmt.Sprintf("Postfix has not been reloaded, so the service %s still runs its own proxymap(8)", link.Service)
	return link.withFault(frontend.Path{Outcome: frontend.Stock, Reason: reason}, i.reloadAdvice())
}

func (l Link) withFault(path frontend.Path, advice string) Link {
	l.Path = path
	l.Advice = advice
	return l
}

func (i *Instance) reloadAdvice() string {
	return "master.cf is correct, so run: " + i.configFiles().Command("postfix") + " reload"
}

// withKnownAgents remembers the run directories of other agents, so that their instances do not seem misconfigured while they are down.
func (h *Host) withKnownAgents(path frontend.Path) frontend.Path {
	h.mu.Lock()
	defer h.mu.Unlock()
	isKnown := slices.Contains(h.otherRunDirs, path.RunDir)
	findsNoAgent := path.Outcome == frontend.NoAgent || path.Outcome == frontend.OnStandby
	switch {
	case path.Outcome == frontend.OtherAgent && !isKnown:
		h.otherRunDirs = append(h.otherRunDirs, path.RunDir)
	case findsNoAgent && isKnown:
		path.Outcome = frontend.OtherAgent
		path.Reason = "that agent is not running in " + path.RunDir
	}
	return path
}
