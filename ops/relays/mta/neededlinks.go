package mta

// This file finds the services to which a configuration sends its lookups. A table with "proxy:" is read through the service in
// proxymap_service_name, and a cache through that in proxywrite_service_name. An option in master.cf can give one daemon another service.
// Each distinct service becomes a Link, which lists the tables that depend on it.

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/postfix/catalog"
	"postraft/ops/postfix/frontend"
	"postraft/ops/route/conf"
)

// findLinks returns a link for each service through which a configuration opens any table, without its outcome.
func findLinks(setup Setup) []Link {
	var links []Link
	isOpened := map[string]bool{}
	for _, use := range conf.TablesOf(setup.Config.Services()) {
		isOpened[use.Parameter] = true
	}
	for daemon, use := range conf.TablesOf(setup.Config.UsedServices()) {
		if !daemon.OpensDirectly(use.Parameter) {
			links = addUse(links, setup, use, daemon.Value)
		}
	}
	for _, daemon := range setup.Config.UsedServices() {
		for _, use := range daemon.DeferLookups() {
			links = addUse(links, setup, use, daemon.Value)
		}
	}
	// The model of the daemons does not cover every parameter. The others are assumed to use the services that main.cf names.
	for _, use := range setup.Uses() {
		if !isOpened[use.Parameter] && setup.RaftTable(use.Table) != "" && !isForAbsentPostscreen(setup, use) {
			links = addUse(links, setup, use, setup.Config.Value)
		}
	}
	return links
}

// isForAbsentPostscreen reports whether only postscreen(8) would open a table, and master.cf does not run it. That daemon is off by
// default, and hosts that share one main.cf need not all enable it.
func isForAbsentPostscreen(setup Setup, use catalog.Use) bool {
	if !strings.HasPrefix(use.Parameter, "postscreen_") || !setup.Config.HasMasterCF() {
		return false
	}
	return !slices.ContainsFunc(setup.Config.UsedServices(), func(daemon *conf.Service) bool { return daemon.Command() == "postscreen" })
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
	for daemon, use := range conf.TablesOf(i.Config.UsedServices()) {
		typ, name, _ := strings.Cut(use.Table, ":")
		mayMeanRaft := typ == dict.RaftType || typ != "proxy" && strings.HasPrefix(name, dict.RaftType+":")
		if mayMeanRaft && daemon.CheckTable(use, nil) != nil {
			return use, true
		}
	}
	return catalog.Use{}, false
}
