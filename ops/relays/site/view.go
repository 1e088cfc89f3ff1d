package site

import (
	"maps"
	"path/filepath"
	"slices"

	"postraft/cluster"
	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/postfix"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/mta"
)

// A Member is one Postfix instance of a relay, as its profile describes it.
type Member struct {
	cluster.Server
	mta.Setup
	Domains map[string][]string // the postfix.LiteralDomains of each list parameter, with the files that the profile has

	files       map[string]string
	settings    map[string]string
	fingerprint string
}

func newMember(profile instanceProfile) *Member {
	config := profile.Config()
	settings := profile.settings(config)
	readFile := func(path string) ([]byte, error) { return []byte(profile.Files[path]), nil }
	domains := map[string][]string{}
	for _, parameter := range postfix.ListParameters() {
		domains[parameter] = postfix.LiteralDomains(config.Value(parameter), readFile)
	}
	return &Member{
		Domains:     domains,
		Setup:       mta.Setup{Config: config, Version: profile.Version, Aliases: profile.Aliases, Mirrors: profile.Mirrors},
		files:       profile.Files,
		settings:    settings,
		fingerprint: fingerprint(settings),
	}
}

// A Group has the instances with equal settings, sorted by the name of their relay. The first stands for all.
type Group struct {
	Members []*Member
	Uses    map[string][]catalog.Use // by raft table
}

// neededTables returns the sorted names of the raft tables that the group uses, or that an unfinished migration is about to use. The
// rollback of a migration on another relay must not drop those.
func (g *Group) neededTables() []string {
	tables := slices.AppendSeq([]string{}, maps.Keys(g.Uses))
	for _, param := range catalog.ApprovalParams() {
		tables = append(tables, g.Members[0].RaftTablesOf(catalog.TemporaryParam(param))...)
	}
	slices.Sort(tables)
	return slices.Compact(tables)
}

// A View is the relays at one moment. It is immutable.
type View struct {
	// Groups is in the order of the first members.
	Groups []*Group

	// Unknown says, by the name of a node, why its configuration is not known.
	Unknown map[string]string

	site  *Site
	hosts []decodedHost
}

func (s *Site) newView(hosts []decodedHost) *View {
	view := &View{Unknown: map[string]string{}, site: s, hosts: hosts}
	groups := map[string]*Group{}
	for _, host := range hosts {
		switch {
		case host.profile == nil:
			view.Unknown[host.Name] = "it has not published its configuration"
		case host.profile.Failure != "":
			view.Unknown[host.Name] = host.profile.Failure
		}
		for _, decoded := range host.members {
			member := *decoded
			member.Server = host.Server
			group := groups[member.fingerprint]
			if group == nil {
				group = &Group{Uses: member.RaftTableUses()}
				groups[member.fingerprint] = group
				view.Groups = append(view.Groups, group)
			}
			group.Members = append(group.Members, &member)
		}
	}
	return view
}

// OtherRelays returns one member of each group that has one on another node. It is cheap enough for a periodic job.
func (s *Site) OtherRelays() []*Member {
	var others []*Member
	for _, group := range s.postedView().Groups {
		i := slices.IndexFunc(group.Members, func(member *Member) bool { return member.ID != s.config.Node.ID() })
		if i >= 0 {
			others = append(others, group.Members[i])
		}
	}
	return others
}

// OtherUsersOf returns the sorted names of the other nodes whose Postfix uses a raft table.
func (s *Site) OtherUsersOf(table string) []string {
	var names []string
	for _, group := range s.postedView().Groups {
		for _, member := range group.Members {
			if len(group.Uses[table]) > 0 && member.ID != s.config.Node.ID() {
				names = append(names, member.Name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// UsesOfFile returns the uses in which the Postfix of a node reads a file, which is given by its path or as type:path. The type does not
// count, because all databases with one path are built from the same text.
func (s *Site) UsesOfFile(node, file string) []catalog.Use {
	path := pathOf(file)
	var uses []catalog.Use
	for _, group := range s.postedView().Groups {
		i := slices.IndexFunc(group.Members, func(member *Member) bool { return member.Name == node })
		if i < 0 {
			continue
		}
		member := group.Members[i]
		for _, use := range member.Uses() {
			isRead := !catalog.OnlyApproves(use.Parameter) && member.RaftTable(use.Table) == "" // An alias can redirect the lookups.
			if isRead && pathOf(dict.TrimProxy(use.Table)) == path {
				uses = append(uses, use)
			}
		}
	}
	return uses
}

// pathOf returns /etc/postfix/virtual both for that path and for hash:/etc/postfix/virtual.
func pathOf(file string) string {
	if name, err := dict.ParseName(file); err == nil && !filepath.IsAbs(file) {
		return filepath.Clean(name.Map)
	}
	return filepath.Clean(file)
}

// Servers returns all nodes, with or without Postfix.
func (v *View) Servers() []cluster.Server {
	var servers []cluster.Server
	for _, host := range v.hosts {
		servers = append(servers, host.Server)
	}
	return servers
}

// LacksPostfix reports whether no node is known to have Postfix, with or without raft tables.
func (v *View) LacksPostfix() bool {
	return len(v.Groups) == 0 && !slices.ContainsFunc(v.hosts, func(host decodedHost) bool { return host.profile != nil && host.profile.HasMore })
}

// MembersOn returns the instances of one node, in the order of its settings.
func (v *View) MembersOn(id string) []*Member {
	var members []*Member
	for _, host := range v.hosts {
		if host.ID != id {
			continue
		}
		for _, decoded := range host.members {
			member := *decoded
			member.Server = host.Server
			members = append(members, &member)
		}
	}
	return members
}

// Uses returns the uses of a raft table on all relays. Reading the file from which the table is imported counts as a use only if the file
// holds passwords; see passwords.go.
func (v *View) Uses(table string) []catalog.Use {
	var uses []catalog.Use
	add := func(found []catalog.Use) {
		for _, use := range found {
			if !slices.Contains(uses, use) {
				uses = append(uses, use)
			}
		}
	}
	for _, group := range v.Groups {
		add(group.Uses[table])
	}
	for _, host := range v.hosts {
		add(host.profile.passwordUsesOf(table))
	}
	return uses
}

// RelaysUsing returns the sorted names of the nodes whose Postfix uses a raft table.
func (v *View) RelaysUsing(table string) []string {
	var names []string
	for _, group := range v.Groups {
		if len(group.Uses[table]) == 0 {
			continue
		}
		for _, member := range group.Members {
			names = append(names, member.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// HasLocalAliasesIn reports whether local(8) on some relay reads the mirror of a raft table.
func (v *View) HasLocalAliasesIn(table string) bool {
	return slices.ContainsFunc(v.Groups, func(group *Group) bool {
		isMirrored := slices.Contains(slices.Collect(maps.Values(group.Members[0].Mirrors)), table)
		return isMirrored && slices.ContainsFunc(group.Uses[table], func(use catalog.Use) bool { return use.Parameter == "alias_maps" })
	})
}

// Describe returns the groups with the settings in which they differ.
func (v *View) Describe() api.Relays {
	relays := api.Relays{Groups: []api.RelayGroup{}, Differences: []api.RelayDifference{}, WithoutPostfix: []string{}, Unknown: v.Unknown}
	names := map[string]bool{}
	for _, group := range v.Groups {
		described := api.RelayGroup{Version: group.Members[0].Version, Tables: group.neededTables()}
		for _, member := range group.Members {
			described.Nodes = append(described.Nodes, member.Name)
			described.ConfigDirs = append(described.ConfigDirs, member.Config.Dir())
		}
		relays.Groups = append(relays.Groups, described)
		for name := range group.Members[0].settings {
			names[name] = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		difference := api.RelayDifference{Parameter: name}
		for _, group := range v.Groups {
			difference.Values = append(difference.Values, group.Members[0].settings[name])
		}
		if len(slices.Compact(slices.Clone(difference.Values))) > 1 {
			relays.Differences = append(relays.Differences, difference)
		}
	}
	for _, host := range v.hosts {
		if len(host.members) == 0 && v.Unknown[host.Name] == "" {
			relays.WithoutPostfix = append(relays.WithoutPostfix, host.Name)
		}
	}
	return relays
}
