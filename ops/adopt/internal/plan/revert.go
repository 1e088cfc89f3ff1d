package plan

import (
	"fmt"
	"slices"

	"postraft/dict/maincf"
	"postraft/dict/source"
	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/api"
)

// This file plans a revert, which is what "adopt --leave" does. It replaces each raft table by its original,
// whose name the record of the migration has:
//
//	virtual_alias_maps = proxy:raft:virtual   becomes   virtual_alias_maps = hash:/etc/postfix/virtual
//
// A caller takes these steps:
//
//  1. ForRevert returns a plan whose tables are the originals; see originals.go.
//  2. Package exporter writes the current entries to them, and CheckOriginals fails unless they work.
//  3. WantedAfterRevert returns the new configuration. It also lists the settings that the agent no longer needs: sources, fallback copies,
//     aliases and mirrors.

// A Revert is the part of a plan that only the migration back to the original tables has. In such a plan, each Table is an original
// table, and its RaftTable is the raft table that Postfix uses in its place.
type Revert struct {
	// StaleWarning is set by package exporter if the original tables get entries that may be outdated.
	StaleWarning string

	renames    baseline.Renames // restore the names of the original tables
	aliases    []api.Alias      // those of the agent that Postfix uses
	stillInUse map[string]bool  // tables that could not be replaced, by type:path; a mirror among them must be kept
}

// ForRevert plans a revert for a host from observe.ReadHost. Of the options, it uses Names, Force and Apply.
func ForRevert(host *observe.Host, options Options) (*Plan, error) {
	options.Mirrors = host.Agent.Status.Mirrors
	if err := checkDestinations(baseline.Recognize(host, options.wishes())); err != nil {
		return nil, err
	}
	p := &Plan{Baseline: *baseline.ForRevert(host, options.wishes()), Options: options}
	if err := p.planRevert(host.Agent.Status.Aliases); err != nil {
		return nil, err
	}
	return p, nil
}

// ForRevertAsRecorded is like ForRevert for a host whose agent was not observed. The caller gives the agent's mirrors and aliases, and the
// record is taken as it is.
func ForRevertAsRecorded(host *observe.Host, options Options, aliases []api.Alias) (*Plan, error) {
	p := &Plan{Baseline: *baseline.ForRevertAsRecorded(host, options.wishes(), aliases), Options: options}
	if err := p.planRevert(aliases); err != nil {
		return nil, err
	}
	return p, nil
}

// WantedAfterRevert returns the configuration in which Postfix uses its original tables, without postraft.
func (p *Plan) WantedAfterRevert() *Wanted {
	wanted := &Wanted{
		Values:   allValuesAfterEdits(p.Settings, p.Revert.renames.EditedValues()),
		Record:   p.Record.Clone(),
		Warnings: p.exportWarnings(),
	}
	wanted.Record.MarkLeft() // The agent then no longer expects Postfix to use raft tables.

	p.addObsoleteSources(wanted)
	p.addObsoleteFallbacks(wanted)
	for _, alias := range p.Revert.aliases {
		wanted.ObsoleteSettings = append(wanted.ObsoleteSettings, AliasSetting(alias))
	}
	p.addObsoleteMirrors(wanted)
	p.addObsoleteWatches(wanted)
	return wanted
}

// exportWarnings returns the warnings about original tables that may be outdated, or that are used only because of --force.
func (p *Plan) exportWarnings() []string {
	var warnings []string
	if p.Revert.StaleWarning != "" {
		warnings = append(warnings, p.Revert.StaleWarning)
	}
	for _, t := range p.Tables {
		if !t.Check.Equal() && p.Options.Force {
			warnings = append(warnings,
				fmt.Sprintf("Postfix is switched to %s although it has failed verification: %s", t.Name, t.Check.Failure()))
		}
	}
	return warnings
}

// addObsoleteFallbacks removes the settings for the fallback copies of SQL and LDAP tables, or tells the operator to.
func (p *Plan) addObsoleteFallbacks(wanted *Wanted) {
	for _, obsolete := range p.ObsoleteFallbacks() {
		wanted.ObsoleteSettings = append(wanted.ObsoleteSettings, obsolete.setting())
		if !p.Options.Apply {
			wanted.Notes = append(wanted.Notes, fmt.Sprintf("afterwards, remove the source of %s from the agent's settings, drop that table, "+
				"and delete %s, which has a copy of the server's password", obsolete.RaftTable, obsolete.Source.FallbackFile()))
		}
	}
}

// addObsoleteMirrors removes the settings for the mirrors that Postfix no longer reads, or tells the operator to.
func (p *Plan) addObsoleteMirrors(wanted *Wanted) {
	for _, m := range p.ObsoleteMirrors() {
		wanted.ObsoleteSettings = append(wanted.ObsoleteSettings, baseline.MirrorSpellings(m.Table, m.Target)...)
		note := fmt.Sprintf("afterwards, remove the mirror %s from the agent's settings", m.Target)
		if p.Options.Apply {
			note = fmt.Sprintf("the mirror %s is removed from the agent's settings, and its files are deleted", m.Target)
		}
		wanted.Notes = append(wanted.Notes, note)
	}
}

// Redirect makes a revert restore a table under another path. Postfix opens that file directly, even if the original had
// "proxy:", because proxy_read_maps may not approve the new name.
func (p *Plan) Redirect(t *Table, path string) {
	t.Name.Map = path

	renames := p.Revert.renames
	for _, u := range t.Uses {
		renames[u.Parameter] = slices.DeleteFunc(renames[u.Parameter], func(r maincf.Replacement) bool { return r.From == u.Word.From })
		renames.Add(u.Parameter, u.Word, t.Name.String())
		u.Proxied = false
	}
}

// planRevert derives the baseline, and adds the original tables. A file that a template has already restored is among them,
// because it needs the current entries too.
func (p *Plan) planRevert(aliases []api.Alias) error {
	p.Revert = &Revert{renames: baseline.Renames{}, stillInUse: map[string]bool{}}
	return p.revertAll(slices.Concat(aliases, p.RecordedAliases()))
}

// CheckOriginals returns an error for the first original table that has failed its verification, unless Options.Force accepts that.
func (p *Plan) CheckOriginals() error {
	for _, t := range p.Tables {
		if t.Check.Equal() || p.Options.Force {
			continue
		}
		fix := "correct the table"
		if hasDuplicate(t) {
			fix = fmt.Sprintf("check the server, and compare %s with the agent's file %[1]s%s", t.Name.Map, source.CopySuffix)
		}
		return api.Errorf(api.Config, "%s does not work in place of the raft table %s: %s", t.Name, t.RaftTable, t.Check.Failure()).
			Advise("Postfix still uses the raft tables; %s, or in an emergency switch anyway with --force", fix)
	}
	return nil
}
