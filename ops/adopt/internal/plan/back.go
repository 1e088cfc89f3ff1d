package plan

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/stamp"
	"postraft/ops/internal/relay/adopted"
	"postraft/ops/internal/relay/mirror"
)

// The way back replaces each raft table, mirror and alias by the original table, whose name it takes from the record. It also removes
// what only those needed: their stamps and their approvals.

// A WayBack is the part of a plan that only the migration back to the original tables has. In such a plan, each Table is an original
// table, and its Raft is the raft table that Postfix uses in its place.
type WayBack struct {
	// StaleWarning is set by package exporter if the original tables get entries that may be outdated.
	StaleWarning string

	renames     renames         // restore the names of the original tables
	aliases     []api.Alias     // those of the agent that Postfix uses
	keptMirrors map[string]bool // the mirrors that Postfix continues to use, by type:path
}

// Back plans the way back for a host from observe.ReadHost. Of the options, it uses Names and Apply.
func Back(host *observe.Host, options Options) (*Plan, error) {
	options.Mirrors = host.Agent.Status.Mirrors
	p := newBaseline(host, options)
	p.completeRecord()
	if err := p.checkDestinations(); err != nil {
		return nil, err
	}
	if err := p.chooseOriginals(host.Agent.Status.Aliases); err != nil {
		return nil, err
	}
	return p, nil
}

// BackAsRecorded is like Back for a host whose agent was not observed. The caller gives the agent's mirrors and aliases, and the
// record is taken as it is.
func BackAsRecorded(host *observe.Host, options Options, aliases []api.Alias) (*Plan, error) {
	p := newBaseline(host, options)
	if err := p.chooseOriginals(aliases); err != nil {
		return nil, err
	}
	return p, nil
}

// WantedBack returns the configuration in which Postfix uses its original tables, without postraft.
func (p *Plan) WantedBack() *Wanted {
	wanted := &Wanted{
		Values: p.baselineWith(p.WayBack.renames.values()),
		Record: p.Record.Clone(),
	}
	wanted.Record.MarkLeft()
	if p.WayBack.StaleWarning != "" {
		wanted.Warnings = append(wanted.Warnings, p.WayBack.StaleWarning)
	}

	p.addObsoleteSources(wanted)
	for _, alias := range p.WayBack.aliases {
		wanted.ObsoleteSettings = append(wanted.ObsoleteSettings, AliasSetting(alias))
	}
	for _, m := range p.ObsoleteMirrors() {
		wanted.ObsoleteSettings = append(wanted.ObsoleteSettings, mirrorSpellings(m.Table, m.Target)...)
		note := fmt.Sprintf("afterwards, remove the mirror %s from the agent's settings", m.Target)
		if p.Options.Apply {
			note = fmt.Sprintf("the mirror %s is removed from the agent's settings, and its files are deleted", m.Target)
		}
		wanted.Notes = append(wanted.Notes, note)
	}
	return wanted
}

// Redirect makes the way back restore a table under another path.
func (p *Plan) Redirect(t *Table, path string) {
	t.Name.Map = path
	renames := p.WayBack.renames
	for _, u := range t.Uses {
		renames[u.Place] = slices.DeleteFunc(renames[u.Place], func(r maincf.Replacement) bool { return r.From == u.mention.From })
		renames.add(u.Place, u.mention, t.Name.String())
	}
}

// chooseOriginals finds the original of each raft table, mirror and alias that Postfix uses, or should use. A file that a template
// has restored needs the current entries too.
func (p *Plan) chooseOriginals(aliases []api.Alias) error {
	p.WayBack = &WayBack{renames: renames{}, keptMirrors: map[string]bool{}}
	p.undoAssignments()
	if live := p.Live(aliases); live.IsMigrated(p.Record) {
		p.undoReversions(p.findReversions(live))
	}

	// The agent may be down, or may have lost its settings.
	for _, target := range slices.Sorted(maps.Keys(p.Record.Mirrors)) {
		if !slices.ContainsFunc(p.Options.Mirrors, func(m api.MirrorState) bool { return m.Target == target }) {
			p.Options.Mirrors = append(slices.Clip(p.Options.Mirrors), api.MirrorState{Table: p.Record.Mirrors[target], Target: target})
		}
	}
	return p.revertMentions(slices.Concat(aliases, p.recordedAliases()))
}

// revertMentions plans the way back for the tables of all places.
func (p *Plan) revertMentions(aliases []api.Alias) error {
	s := p.Baseline
	analyzed := map[string]bool{}
	for _, place := range s.Places {
		for _, m := range s.Mentions(place) {
			text, _ := s.Expand(m.Text)
			analyzed[text] = true
			if s.NameParts[place.Param] {
				continue
			}
			if err := p.revertMention(place, m, text, aliases); err != nil {
				return err
			}
		}
	}
	for _, place := range s.Places {
		for text := range maincf.Names(place.Expanded) {
			if analyzed[text] || observe.IsListOfUnusedTables(place.Param) && s.IsUnfinished() {
				continue
			}
			if strings.HasPrefix(text, dict.RaftType+":") {
				return api.Errorf(api.Config, "%s names proxy:%s by an expression with $ that postraft cannot analyze", place, text).
					Advise("write the name of the table without the expression")
			}
			// proxy_read_maps also expands to the assignments that were taken out, and reads none of its tables.
			if place.Param != "proxy_read_maps" {
				p.WayBack.keptMirrors[text] = true
			}
		}
	}
	return nil
}

// isStamp reports whether a table is the empty database that precedes a recorded mirror, and that goes with it.
func (p *Plan) isStamp(table string) bool {
	for target := range p.Record.Mirrors {
		if stamp.IsFor(table, target) {
			return true
		}
	}
	return false
}

// revertMention plans the way back for one table in a place. text is its expanded name.
func (p *Plan) revertMention(place *observe.Place, m *maincf.Mention, text string, aliases []api.Alias) error {
	raft, isRaft := strings.CutPrefix(text, dict.RaftType+":")
	mirrorAt := slices.IndexFunc(p.Options.Mirrors, func(mirror api.MirrorState) bool { return mirror.Target == text })
	aliasAt := slices.IndexFunc(aliases, func(alias api.Alias) bool { return alias.Name == text })
	switch {
	case observe.IsListOfUnusedTables(place.Param):
		if isRaft {
			p.WayBack.renames[place] = append(p.WayBack.renames[place], maincf.Replacement{From: max(m.From-1, 0), To: m.To}) // with the blank before it
		}
		return nil

	case p.isStamp(text):
		if m.Compound != nil && m.Compound.Text == stamp.Shielded(m.Text) {
			m = m.Compound
		}
		next := len(place.Raw) - len(strings.TrimLeft(place.Raw[m.To:], dict.Separators))
		p.WayBack.renames[place] = append(p.WayBack.renames[place], maincf.Replacement{From: m.From, To: next})
		return nil

	case isRaft:
		old := cmp.Or(p.chosenOriginal(raft), p.Record.OriginalInAnyPlace(place.String(), raft))
		if old == "" {
			return api.Errorf(api.Config, "%s uses proxy:%s, and %s does not record the original table", place, text,
				p.Baseline.Path(adopted.RecordFile)).
				Advise("name the table to export it to, as in: --name hash:/etc/postfix/%s=%s", raft, raft)
		}
		return p.restoreOriginal(old, raft, place, m)

	case mirrorAt >= 0:
		raft = p.Options.Mirrors[mirrorAt].Table
		old := p.Record.OriginalIn(place.String(), raft)
		if old != "" || p.Record.HasMirror(text, raft) {
			old = cmp.Or(p.chosenOriginal(raft), p.Record.OriginalInAnyPlace(place.String(), raft))
		}
		if expanded, _ := p.Baseline.Expand(old); old == "" || expanded == text {
			p.WayBack.keptMirrors[text] = true
			return nil
		}
		return p.restoreOriginal(old, raft, place, m)

	case m.Proxied && aliasAt >= 0:
		p.WayBack.aliases = append(p.WayBack.aliases, aliases[aliasAt])
		return p.addOriginal("proxy:"+text, aliases[aliasAt].Table, place, m)

	default:
		return nil
	}
}

// chosenOriginal returns the table that the operator has chosen for a raft table, or "".
func (p *Plan) chosenOriginal(raft string) string {
	for table, name := range p.Options.Names {
		if name == raft {
			return table
		}
	}
	return ""
}

// restoreOriginal puts a former table back in its place, with another type if Postfix no longer has its own.
func (p *Plan) restoreOriginal(old, raft string, place *observe.Place, m *maincf.Mention) error {
	expanded, _ := p.Baseline.Expand(old)
	name, _ := dict.ParseName(dict.TrimProxy(expanded)) // addOriginal reports an invalid name.
	usable := withAvailableType(p.Baseline, name)
	if usable != name {
		old = strings.TrimSuffix(expanded, name.String()) + usable.String()
	}

	p.WayBack.renames.add(place, m, old)
	if err := p.addOriginal(old, raft, place, m); err != nil {
		return err
	}
	if usable != name {
		p.byName[usable.String()].AddNote(fmt.Sprintf("this Postfix no longer has its type %s; --name chooses another", name.Type))
	}
	return nil
}

// addOriginal adds a use of a raft table to the table that it has replaced.
func (p *Plan) addOriginal(old, raft string, place *observe.Place, m *maincf.Mention) error {
	for _, param := range maincf.References(old) {
		if _, unused := p.Baseline.Unused[param]; !unused && p.Baseline.ByName[param] == nil {
			return api.Errorf(api.Config, "%s: the original table of %s%s is %s, and main.cf has no %s",
				place, observe.RaftPrefix, raft, old, param).
				Advise("set that parameter again, or name the table with --name TYPE:FILE=%s", raft)
		}
	}
	text, _ := p.Baseline.Expand(old)
	isProxied := text != dict.TrimProxy(text)
	text = dict.TrimProxy(text)
	name, err := dict.ParseName(text)
	if err != nil {
		return api.Errorf(api.Config, "%s: the original table of %s%s: %v", place, observe.RaftPrefix, raft, err)
	}
	p.addUse(text, place, nil, m)
	t := p.byName[text]
	if t.RaftTable != "" && t.RaftTable != raft {
		return api.Errorf(api.Usage, "the raft tables %s and %s would both be exported to %s", t.RaftTable, raft, text).
			Advise("choose another table for one of them with --name")
	}
	t.RaftTable = raft
	added := t.Uses[len(t.Uses)-1]
	added.Proxied = isProxied
	t.IsAliasFile = t.IsAliasFile || added.isInAliasMaps && dict.DatabaseSuffix(name.Type) != ""
	t.SkipsEntries = p.policy(place.Param).cache || load.IsServerTable(name)
	if t.SkipsEntries {
		t.State = Equal
		return nil
	}
	return mirror.CheckTarget(name)
}
