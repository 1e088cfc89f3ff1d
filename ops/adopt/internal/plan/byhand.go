package plan

import (
	"path/filepath"
	"slices"
	"strings"

	"postraft/fsm"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/usage"
)

// An operator can carry out a plan by hand, with the postconf(1) commands that adopt prints. Those commands only switch Postfix from the
// original tables to proxy:raft:NAME:
//
//	postconf -e "virtual_alias_maps = proxy:raft:virtual"
//
// They set up neither mirrors nor fallback copies. Existing ones are left alone too. The agent has to fill those before Postfix may use
// them, and the commands do not wait for it.

// WantedForManualEdits returns the configuration that those commands produce. It has proxy:raft:NAME in place of the given tables, except
// where a program requires a mirror, and it has the defer lookup and the restart stamp. Everything else stays as it is.
func (p *Plan) WantedForManualEdits(tables []*Table) *Wanted {
	// The commands edit the files as they are (p.Observed). Starting from the baseline would undo a part of earlier migrations, because it
	// omits the options in master.cf and the "proxy:" prefixes that those have added.
	b := p.newBuilder(p.Observed.Record)
	observed := p.Scanner().Scan(p.Observed.Settings)
	for _, t := range p.withRestoredOriginals(tables) {
		if p.IsToBeWatched(t) || p.Record.WatchedFor(t.Name.String()) != "" {
			continue
		}
		for _, u := range usesWithoutMirror(observed.Named(t.Name.String())) {
			b.replace(t, u)
		}
	}
	b.adviseOfUnsharedFiles()
	b.addSources(tables)
	if slices.ContainsFunc(tables, (*Table).NeedsSource) {
		b.wanted.Notes = append(b.wanted.Notes,
			"if postraft.cf already has a source line, add these tables to it: only the last one takes effect")
		b.adviseOfLaggingSources(tables)
	}
	values := b.addDeferLookups(p.Observed.Settings, b.renames.EditedValues())
	if p.Observed.HasMirrorDir { // The agent builds the stamp there as soon as main.cf names it.
		values = b.addRestartStamp(p.Observed.Settings, values)
	}
	b.wanted.Values = allValuesAfterEdits(p.Observed.Settings, values)
	return b.wanted
}

// adviseOfUnsharedFiles names the files that other relays share, but that stay local here for lack of a mirror. The agent does not
// report an alias file later, because that may belong to one host.
func (b *builder) adviseOfUnsharedFiles() {
	var files []string
	for _, t := range b.plan.Tables {
		isLocalFile := t.MigratedTo == "" && t.WatchedFor == "" && filepath.IsAbs(t.Name.Map) && !load.IsServerTable(t.Name)
		requiresMirror := slices.ContainsFunc(t.Uses, func(u *Use) bool { return u.RequiresMirror })
		if isLocalFile && requiresMirror && b.plan.clusterHasTableFor(t) {
			files = append(files, t.Name.String())
		}
	}
	if len(files) > 0 {
		b.wanted.addAdvice("after a migration by hand, Postfix keeps reading " + strings.Join(files, ", ") + ", which only a mirror " +
			"can replace; it misses their changes in the cluster, and status does not warn of an alias file; --apply sets up mirrors")
	}
}

// clusterHasTableFor reports whether a raft table is named after the file of a table, perhaps with a prefix.
func (p *Plan) clusterHasTableFor(t *Table) bool {
	return slices.ContainsFunc(p.Observed.Agent.Status.Tables, func(info fsm.TableInfo) bool {
		return strings.HasSuffix(info.Name, filepath.Base(t.Name.Map))
	})
}

// withRestoredOriginals returns the given tables, and those whose migration has been overwritten (p.Drifts). That happens when a tool such
// as Ansible writes main.cf again, with hash:/etc/postfix/virtual in place of proxy:raft:virtual.
func (p *Plan) withRestoredOriginals(tables []*Table) []*Table {
	all := slices.Clone(tables)
	for _, drift := range p.Drifts {
		isListed := slices.ContainsFunc(all, func(t *Table) bool { return t.Name == drift.Table.Name })
		if !isListed {
			original := newTable(drift.Table.Name, drift.Table.Uses...)
			original.RaftTable = drift.RaftTable
			all = append(all, original)
		}
	}
	return all
}

// usesWithoutMirror returns the uses in which proxy:raft:NAME alone can replace a table. A nil table has none.
func usesWithoutMirror(t *usage.Found) []*Use {
	if t == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(t.Uses), func(u *Use) bool { return u.StaysBecause != "" || u.RequiresMirror })
}
