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
	"postraft/ops/internal/fsutil"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/internal/postfix/frontend"
	"postraft/ops/route/conf"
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
	in, _ := h.current()
	agent := in.settings.Agent
	if !instance.sharesFiles() {
		agent.RunDir = ""
	}
	var links []Link
	for _, link := range instance.neededLinks() {
		if len(link.raftTables) > 0 || instance.reliesOnFallbacks(link) {
			links = append(links, h.trace(instance, link, agent))
		}
	}
	return links
}

// reliesOnFallbacks reports whether a link runs the front end for an SQL or LDAP table with a fallback copy. That is the raft table which
// answers while the server is down, and main.cf does not name it.
func (i *Instance) reliesOnFallbacks(link Link) bool {
	entry, _ := i.Snapshot.Master.Find(link.Service + "/unix")
	hasFallback := func(table string) bool { return i.hasFallback(dict.TrimProxy(table)) }
	return frontend.IsProgram(entry.Command) && slices.ContainsFunc(link.otherTables, hasFallback)
}

// trace returns a link with its outcome.
func (h *Host) trace(instance *Instance, link Link, agent frontend.Agent) Link {
	if !instance.Config.HasMasterCF() && len(agent.Sockets) == 0 {
		link.Path = frontend.Path{Outcome: frontend.NotKnown, Reason: "there is no master.cf"}
		return link
	}
	files := frontend.Instance{Master: instance.Snapshot.Master, Value: instance.Config.Value}
	link.Path = h.withKnownAgents(frontend.Trace(files, link.Need, agent))
	if link.Outcome == frontend.NoService && len(agent.Sockets) > 0 && instance.isMasterGone() {
		// Postfix may run in a container, whose queue directory has the agent's socket.
		link.Path = frontend.Path{Outcome: frontend.OwnSocket}
	}
	if link.Outcome.IsFault() {
		link.Advice = frontend.Advice(files, link.Need, agent)
		return link
	}
	if link.Outcome == frontend.OtherAgent || agent.RunDir == "" {
		return link
	}

	// The files show no fault. But Postfix may not have been reloaded, or may pass on a run directory from its environment.
	detached, isDetached := master.ReadDetached(instance.Config.Value("queue_directory"), link.Service)
	link.IsDetached = isDetached
	if !isDetached || fsutil.IsSameFile(detached.RunDir, agent.RunDir) {
		return link
	}
	link.Advice = frontend.Advice(files, link.Need, agent)
	if link.Outcome == frontend.ThisAgent {
		link.Advice = "master.cf is correct, so run: " + files.Command("postfix") + " reload"
	}
	link.Reason = fmt.Sprintf("the running service %s looks for the agent in %s, but its run directory is %s",
		link.Service, detached.RunDir, agent.RunDir)
	link.Outcome = frontend.NoAgent
	if detached.HasStandby {
		link.Outcome = frontend.OnStandby
	}
	return link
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

// findLinks returns a link for each service through which a configuration opens any table, without its outcome.
func findLinks(setup Setup) []Link {
	var links []Link
	isOpened := map[string]bool{}
	for _, daemon := range setup.Config.Services() {
		for _, use := range daemon.Tables() {
			isOpened[use.Parameter] = true
		}
	}
	for _, daemon := range setup.Config.UsedServices() {
		for _, use := range daemon.Tables() {
			if !daemon.OpensDirectly(use.Parameter) {
				links = addUse(links, setup, use, daemon.Value)
			}
		}
	}
	// The model of the daemons does not cover every parameter. The others are assumed to use the services that main.cf names.
	for _, use := range setup.Uses() {
		if !isOpened[use.Parameter] && setup.RaftTable(use.Table) != "" {
			links = addUse(links, setup, use, setup.Config.Value)
		}
	}
	return links
}

// addUse adds a table with "proxy:" to the link of its service. valueOf returns the parameters of the daemon that opens the table.
func addUse(links []Link, setup Setup, use catalog.Use, valueOf func(parameter string) string) []Link {
	if dict.TrimProxy(use.Table) == use.Table {
		return links
	}
	need := frontend.Need{IsWrite: use.Write}
	need.Service = valueOf(need.Parameter())
	i := slices.IndexFunc(links, func(link Link) bool { return link.Service == need.Service && link.IsWrite == need.IsWrite })
	if i < 0 {
		i = len(links)
		links = append(links, Link{Need: need})
	}
	if setup.RaftTable(use.Table) != "" {
		links[i].raftTables = append(links[i].raftTables, use.Table)
	} else {
		links[i].otherTables = append(links[i].otherTables, use.Table)
		links[i].HasOtherTables = true
	}
	return links
}

// MisnamedRaftTable returns a use of a raft table that lacks a correct "proxy:", such as raft:virtual or prxy:raft:virtual. Postfix does not
// even send its lookups to a service.
func (i *Instance) MisnamedRaftTable() (use catalog.Use, exists bool) {
	for _, daemon := range i.Config.UsedServices() {
		for _, use := range daemon.Tables() {
			typ, name, _ := strings.Cut(use.Table, ":")
			mayMeanRaft := typ == dict.RaftType || typ != "proxy" && strings.HasPrefix(name, dict.RaftType+":")
			if mayMeanRaft && daemon.CheckTable(use, nil) != nil {
				return use, true
			}
		}
	}
	return catalog.Use{}, false
}

// openOnDisk returns the instance of an entry for a diagnosis. If it runs, its model includes the faults of its links. Those depend on more
// than the two files, so they are not part of the entry.
func (h *Host) openOnDisk(scanned *state, e *entry, mirrors map[string]string) *Instance {
	instance := scanned.newInstance(e.onDisk, mirrors)
	var faults []conf.ProxyFault
	for _, link := range h.Links(instance) {
		if link.Outcome.IsFault() {
			faults = append(faults, conf.ProxyFault{
				Service: link.Service,
				Reason:  link.Reason,
				Hint:    link.Advice,
				Tables:  link.FailingTables(),
				IsFatal: link.Outcome == frontend.NoService || link.Outcome == frontend.BadEntry,
			})
		}
	}
	if len(faults) > 0 && instance.MayBeRunning() {
		instance.Config = newConfig(instance.Snapshot, scanned.settings, faults...)
	}
	return instance
}
