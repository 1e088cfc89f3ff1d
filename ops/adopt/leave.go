package adopt

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/stamp"
	"postraft/ops/internal/relay/adopted"
	"postraft/ops/internal/relay/mirror"
)

// NewLeave plans the way back. The tables of the plan are the former tables: those that raft tables have replaced. Table.Raft
// is the raft table that Postfix uses now, by its name or by an alias of the agent. With names, the operator chooses former
// tables, as in Options.Names.
func NewLeave(s *Settings, names map[string]string, aliases []api.Alias) (*Plan, error) {
	return NewLeaveWithOptions(s, Options{Names: names}, aliases)
}

// NewLeaveWithOptions is like NewLeave. It also restores the tables that were replaced by one of Options.Mirrors.
func NewLeaveWithOptions(s *Settings, o Options, aliases []api.Alias) (*Plan, error) {
	p, err := newBaseline(s, o)
	if err != nil {
		return nil, err
	}
	if err := p.chooseOriginals(aliases); err != nil {
		return nil, err
	}
	return p, nil
}

// chooseOriginals finds the original of each raft table, mirror and alias that Postfix uses, or should use. A file that a template
// has restored needs the current entries too.
func (p *Plan) chooseOriginals(aliases []api.Alias) error {
	p.leave = renames{}
	p.keptMirrors = map[string]bool{}
	p.takeOutAssignments()
	if live := p.live(aliases); live.IsMigrated(p.record) {
		p.putBack(p.findReversions(live))
	}

	// The agent may be down, or may have lost its settings.
	for _, target := range slices.Sorted(maps.Keys(p.record.Mirrors)) {
		if !slices.ContainsFunc(p.Options.Mirrors, func(m api.MirrorState) bool { return m.Target == target }) {
			p.Options.Mirrors = append(slices.Clip(p.Options.Mirrors), api.MirrorState{Table: p.record.Mirrors[target], Target: target})
		}
	}
	return p.revertMentions(slices.Concat(aliases, p.recordedAliases()))
}

// revertMentions plans the way back for the tables of all places.
func (p *Plan) revertMentions(aliases []api.Alias) error {
	s := p.Settings
	analyzed := map[string]bool{}
	for _, place := range s.places {
		for _, m := range s.mentions(place) {
			text, _ := s.expand(m.Text)
			analyzed[text] = true
			if s.nameParts[place.Param] {
				continue
			}
			if err := p.revertMention(place, m, text, aliases); err != nil {
				return err
			}
		}
	}
	for _, place := range s.places {
		for text := range maincf.Names(place.expanded) {
			if analyzed[text] || approvalLists[place.Param] && s.IsUnfinished() {
				continue
			}
			if strings.HasPrefix(text, dict.RaftType+":") {
				return api.Errorf(api.Config, "%s names proxy:%s by an expression with $ that postraft cannot analyze", place, text).
					Advise("write the name of the table without the expression")
			}
			// proxy_read_maps also expands to the assignments that were taken out, and reads none of its tables.
			if place.Param != "proxy_read_maps" {
				p.keptMirrors[text] = true
			}
		}
	}
	return nil
}

// isStamp reports whether a table is the empty database that precedes a recorded mirror, and that goes with it.
func (p *Plan) isStamp(table string) bool {
	for target := range p.record.Mirrors {
		if stamp.IsFor(table, target) {
			return true
		}
	}
	return false
}

func (p *Plan) isLeave() bool {
	return p.leave != nil
}

// revertMention plans the way back for one table in a place. text is its expanded name.
func (p *Plan) revertMention(place *Place, m *maincf.Mention, text string, aliases []api.Alias) error {
	raft, isRaft := strings.CutPrefix(text, dict.RaftType+":")
	mirrorAt := slices.IndexFunc(p.Options.Mirrors, func(mirror api.MirrorState) bool { return mirror.Target == text })
	aliasAt := slices.IndexFunc(aliases, func(alias api.Alias) bool { return alias.Name == text })
	switch {
	case approvalLists[place.Param]:
		if isRaft {
			p.leave[place] = append(p.leave[place], maincf.Replacement{From: max(m.From-1, 0), To: m.To}) // with the blank before it
		}
		return nil

	case p.isStamp(text):
		if m.Compound != nil && m.Compound.Text == stamp.Shielded(m.Text) {
			m = m.Compound
		}
		next := len(place.raw) - len(strings.TrimLeft(place.raw[m.To:], dict.Separators))
		p.leave[place] = append(p.leave[place], maincf.Replacement{From: m.From, To: next})
		return nil

	case isRaft:
		old := cmp.Or(p.chosenFormer(raft), p.record.AnyOriginal(place.String(), raft))
		if old == "" {
			return api.Errorf(api.Config, "%s uses proxy:%s, and %s does not record the original table", place, text,
				p.Settings.file(adopted.RecordFile)).
				Advise("name the table to export it to, as in: --name hash:/etc/postfix/%s=%s", raft, raft)
		}
		return p.restoreFormer(old, raft, place, m)

	case mirrorAt >= 0:
		raft = p.Options.Mirrors[mirrorAt].Table
		old := p.record.Original(place.String(), raft)
		if old != "" || p.record.HasMirror(text, raft) {
			old = cmp.Or(p.chosenFormer(raft), p.record.AnyOriginal(place.String(), raft))
		}
		if expanded, _ := p.Settings.expand(old); old == "" || expanded == text {
			p.keptMirrors[text] = true
			return nil
		}
		return p.restoreFormer(old, raft, place, m)

	case m.Proxied && aliasAt >= 0:
		p.aliases = append(p.aliases, aliases[aliasAt])
		return p.addFormer("proxy:"+text, aliases[aliasAt].Table, place, m)

	default:
		return nil
	}
}

// chosenFormer returns the table that the operator has chosen for a raft table, or "".
func (p *Plan) chosenFormer(raft string) string {
	for table, name := range p.Options.Names {
		if name == raft {
			return table
		}
	}
	return ""
}

// restoreFormer puts a former table back in its place, with another type if Postfix no longer has its own.
func (p *Plan) restoreFormer(old, raft string, place *Place, m *maincf.Mention) error {
	expanded, _ := p.Settings.expand(old)
	name, _ := dict.ParseName(dict.TrimProxy(expanded)) // addFormer reports an invalid name.
	usable := p.Settings.usable(name)
	if usable != name {
		old = strings.TrimSuffix(expanded, name.String()) + usable.String()
	}

	p.leave.add(place, m, old)
	if err := p.addFormer(old, raft, place, m); err != nil {
		return err
	}
	if usable != name {
		p.byName[usable.String()].addNote(fmt.Sprintf("this Postfix no longer has its type %s; --name chooses another", name.Type))
	}
	return nil
}

// addFormer adds a use of a raft table to the table that it has replaced.
func (p *Plan) addFormer(old, raft string, place *Place, m *maincf.Mention) error {
	for _, param := range maincf.References(old) {
		if _, unused := p.Settings.unused[param]; !unused && p.Settings.params[param] == nil {
			return api.Errorf(api.Config, "%s: the original table of %s%s is %s, and main.cf has no %s",
				place, raftPrefix, raft, old, param).
				Advise("set that parameter again, or name the table with --name TYPE:FILE=%s", raft)
		}
	}
	text, _ := p.Settings.expand(old)
	isProxied := text != dict.TrimProxy(text)
	text = dict.TrimProxy(text)
	name, err := dict.ParseName(text)
	if err != nil {
		return api.Errorf(api.Config, "%s: the original table of %s%s: %v", place, raftPrefix, raft, err)
	}
	p.addUse(text, place, nil, m)
	t := p.byName[text]
	if t.Raft != "" && t.Raft != raft {
		return api.Errorf(api.Usage, "the raft tables %s and %s would both be exported to %s", t.Raft, raft, text).
			Advise("choose another table for one of them with --name")
	}
	t.Raft = raft
	added := t.Uses[len(t.Uses)-1]
	added.Proxied = isProxied
	t.aliases = t.aliases || added.isAliasTable && dict.DatabaseSuffix(name.Type) != ""
	t.Cache = p.policy(place.Param).cache || isServerTable(name)
	if t.Cache {
		t.State = Equal
		return nil
	}
	return mirror.CheckTarget(name)
}

// LeaveSteps returns the changes that make Postfix use the former tables, without postraft. Postfix works after each of
// them: raft tables stay approved until none is used, and the front end goes last.
func (p *Plan) LeaveSteps(c StepsConfig) *Steps {
	s := newSteps()
	s.change.record = p.record.Clone()
	s.change.record.Leave()
	var withdrawals []edit
	for _, e := range p.editsFor(p.leave.values()) {
		if approvalLists[p.actual.place(e.target).Param] {
			withdrawals = append(withdrawals, e)
		} else {
			s.change.tables = append(s.change.tables, e)
		}
	}
	s.change.tables = append(s.change.tables, withdrawals...)
	s.change.disconnect = p.removeFrontEnd()
	p.recordExplicitDefaults(s.change)
	if p.record.State == adopted.Migrated || len(p.record.Active()) > 0 {
		s.Change = append(s.Change, p.Settings.appendToRecord(string(adopted.Left)))
	}
	s.Change = append(s.Change, c.commands(slices.Concat(s.change.tables, s.change.disconnect))...)

	if p.last.warning != "" {
		s.Warnings = append(s.Warnings, p.last.warning)
	}
	p.addTemplate(s)
	p.removeSources(s)
	for _, alias := range p.aliases {
		s.change.removedSettings = append(s.change.removedSettings, aliasSetting(alias))
	}
	for _, m := range p.obsoleteMirrors() {
		s.change.removedSettings = append(s.change.removedSettings, mirrorSpellings(m.Table, m.Target)...)
		if p.Options.Apply {
			s.Notes = append(s.Notes, fmt.Sprintf("the mirror %s is removed from the agent's settings, and its files are deleted", m.Target))
		} else {
			s.Notes = append(s.Notes, fmt.Sprintf("afterwards, remove the mirror %s from the agent's settings", m.Target))
		}
	}
	return s
}
