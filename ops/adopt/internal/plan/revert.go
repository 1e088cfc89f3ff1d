package plan

import (
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/source"
)

// This file plans a revert. It replaces each raft table by its original, whose name the record of the migration has:
//
//	virtual_alias_maps = proxy:raft:virtual   becomes   virtual_alias_maps = hash:/etc/postfix/virtual
//
// A caller takes these steps:
//
//  1. ForRevert returns a Revert whose tables are the originals; see originals.go.
//  2. Package exporter writes the current entries to them, and CheckOriginals fails unless they work.
//  3. Wanted returns the new configuration. It also lists the settings that the agent no longer needs: sources, fallback copies,
//     aliases and mirrors; see obsolete.go.

// A Revert plans the migration back to the original tables. Its methods must not be called concurrently.
type Revert struct {
	baseline.Baseline

	// Options are only input: no method changes them.
	Options Options

	// Tables are the originals. The RaftTable of each is the raft table that Postfix uses in its place.
	Tables []*Table

	// LastTables are the empty raft tables that are removed from the configuration, and that have no original; see lasttables.go.
	LastTables []string

	// StaleWarning is set by package exporter if the original tables get entries that may be outdated.
	StaleWarning string

	renames    baseline.Renames // restore the names of the original tables
	aliases    []api.Alias      // those of the agent that Postfix uses
	stillInUse map[string]bool  // tables that could not be replaced, by type:path; a mirror among them must be kept

	proxiedCaches map[string]string // the caches from --name that need "proxy:", by raft table; see localcache.go
}

// ForRevert plans a revert for a host from observe.ReadHost. Of the options, it uses Names, Force and Apply.
func ForRevert(host *observe.Host, options Options) (*Revert, error) {
	withMirrors := options
	withMirrors.Mirrors = host.Agent.Status.Mirrors
	if err := checkDestinations(baseline.ForInspection(host, withMirrors)); err != nil {
		return nil, err
	}
	return newRevert(baseline.ForRevert(host, withMirrors), options, host.Agent.Status.Aliases)
}

// newRevert finds the originals of the tables in a baseline. aliases are those that the agent has reported.
func newRevert(base *baseline.Baseline, options Options, aliases []api.Alias) (*Revert, error) {
	r := &Revert{
		Baseline:      *base,
		Options:       options,
		renames:       baseline.Renames{},
		stillInUse:    map[string]bool{},
		proxiedCaches: proxiedCaches(base.Scan(), options.Names),
	}
	// The agent may be down, or may have lost its settings, so the record adds to what it has reported.
	if err := r.revertAll(slices.Concat(aliases, base.RecordedAliases())); err != nil {
		return nil, err
	}
	return r, nil
}

// Verified returns the original tables without a known difference.
func (r *Revert) Verified() []*Table {
	return slices.DeleteFunc(slices.Clone(r.Tables), func(t *Table) bool { return t.HasFailedComparison() })
}

// HasPasswords reports whether an original table gets passwords. Unlike the uses of that table, those of its raft table include the
// parameters that refer to it by $name.
func (r *Revert) HasPasswords(t *Table) bool {
	inUse := r.Scan().Named(dict.RaftType + ":" + t.RaftTable)
	return t.HasPasswords() || inUse != nil && slices.ContainsFunc(inUse.Uses, func(u *Use) bool { return u.HasPasswords })
}

// LosesPrefix reports whether the migration has put "proxy:" before one of the original tables, which it does for a fallback copy.
func (r *Revert) LosesPrefix() bool {
	return slices.ContainsFunc(r.Record.Prefixes, func(entry migration.Prefix) bool {
		return !baseline.IsApproval(entry) && findTable(r.Tables, entry.Table) != nil
	})
}

// Wanted returns the configuration in which Postfix uses its original tables, without postraft.
func (r *Revert) Wanted() *Wanted {
	wanted := &Wanted{
		Values:   allValuesAfterEdits(r.Settings, r.renames.EditedValues()),
		Record:   r.Record.Clone(),
		Warnings: slices.Concat(r.exportWarnings(), r.frozenFileWarnings()),
	}
	wanted.ObsoleteRestartStamps = r.restartStampPaths()
	wanted.Record.MarkReverted() // The agent then no longer expects Postfix to use raft tables.

	r.addObsoleteSources(wanted)
	r.addObsoleteFallbacks(wanted)
	for _, alias := range r.aliases {
		if otherInstanceNeeding(&r.Baseline, sharedAlias(alias)) == "" {
			wanted.ObsoleteSettings = append(wanted.ObsoleteSettings, AliasSetting(alias))
		}
	}
	r.addObsoleteMirrors(wanted)
	r.addObsoleteWatches(wanted)
	return wanted
}

// exportWarnings returns the warnings about original tables that may be outdated, or that are used only because of --force.
func (r *Revert) exportWarnings() []string {
	var warnings []string
	if r.StaleWarning != "" {
		warnings = append(warnings, r.StaleWarning)
	}
	for _, t := range r.Tables {
		if t.HasFailedComparison() && r.Options.Force {
			warnings = append(warnings,
				fmt.Sprintf("Postfix is switched to %s although it has failed verification: %s", t.Name, t.Check.Failure()))
		}
	}
	return warnings
}

// Redirect makes a revert restore a table under another path. Postfix opens that file directly, even if the original had
// "proxy:", because proxy_read_maps may not approve the new name.
func (r *Revert) Redirect(t *Table, path string) {
	t.Name.Map = path

	renames := r.renames
	for _, u := range t.Uses {
		renames[u.Parameter] = slices.DeleteFunc(renames[u.Parameter], func(edit maincf.Replacement) bool { return edit.From == u.Word.From })
		renames.Add(u.Parameter, u.Word, t.Name.String())
		u.Proxied = false
	}
}

// CheckOriginals returns an error for the first original table that has failed its verification, unless Options.Force accepts that.
func (r *Revert) CheckOriginals() error {
	for _, t := range r.Tables {
		if t.Check.Equal() || r.Options.Force {
			continue
		}
		fix := "correct the table"
		if hasCFCopy(t) {
			fix = fmt.Sprintf("check the server, and compare %s with the agent's file %[1]s%s", t.Name.Map, source.CopySuffix)
		}
		return api.Errorf(api.Config, "%s does not work in place of the raft table %s: %s", t.Name, t.RaftTable, t.Check.Failure()).
			Advise("Postfix still uses the raft tables; %s, or in an emergency switch anyway with --force", fix)
	}
	return nil
}
