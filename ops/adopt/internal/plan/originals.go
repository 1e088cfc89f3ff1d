package plan

import (
	"fmt"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/stamp"
	"postraft/ops/internal/relay/mirror"
)

// On the way back, each table that the configuration names is one of these:
//
//	proxy:raft:virtual                         a raft table: its original takes its place
//	cidr:/var/lib/postraft-mirrors/nets        a mirror: likewise, unless the operator has set it up by hand
//	hash:/var/lib/postraft-mirrors/nets.stamp  the stamp of such a mirror: it is removed
//	proxy:hash:/etc/postfix/virtual            a name for which the agent has an alias: it stays, but its file needs the entries
//
// Any other table stays as it is. The originals come from the record, unless the operator names others with --name.

// An occurrence is a table as one place names it.
type occurrence struct {
	place   *observe.Place
	mention *maincf.Mention
	table   string // the expanded type:name, without "proxy:"
}

// findOriginals adds the original of each raft table, mirror and alias that the baseline names.
func (p *Plan) findOriginals(aliases []api.Alias) error {
	isSpelledOut := map[string]bool{}
	for _, place := range p.Baseline.Places {
		for _, mention := range p.Baseline.Mentions(place) {
			table, _ := p.Baseline.Expand(mention.Text)
			isSpelledOut[table] = true
			if p.Baseline.NameParts[place.Param] {
				continue
			}
			if err := p.revert(occurrence{place: place, mention: mention, table: table}, aliases); err != nil {
				return err
			}
		}
	}
	return p.checkExpressions(isSpelledOut)
}

// checkExpressions deals with the tables that only a conditional expression yields, and that therefore cannot be replaced. A mirror
// among them is kept, and a raft table is an error.
func (p *Plan) checkExpressions(isSpelledOut map[string]bool) error {
	for _, place := range p.Baseline.Places {
		if observe.IsListOfUnusedTables(place.Param) && p.Baseline.IsUnfinished() {
			continue // It expands to the temporary approvals, which are removed anyway.
		}
		for table := range maincf.Names(place.Expanded) {
			if isSpelledOut[table] {
				continue
			}
			if strings.HasPrefix(table, dict.RaftType+":") {
				return api.Errorf(api.Config, "%s names proxy:%s by an expression with $ that postraft cannot analyze", place, table).
					Advise("write the name of the table without the expression")
			}
			// proxy_read_maps reads none of its tables, and still expands to the overrides that the baseline has lost.
			if place.Param != "proxy_read_maps" {
				p.WayBack.keptMirrors[table] = true
			}
		}
	}
	return nil
}

// revert plans the way back for one occurrence.
func (p *Plan) revert(o occurrence, aliases []api.Alias) error {
	raftTable, isRaft := strings.CutPrefix(o.table, dict.RaftType+":")
	if observe.IsListOfUnusedTables(o.place.Param) {
		if isRaft || p.isRecordedPrefix(o.place, o.mention) {
			p.removeApproval(o)
		}
		return nil
	}
	if p.isStamp(o.table) {
		p.removeStamp(o)
		return nil
	}
	if isRaft {
		return p.revertRaftTable(o, raftTable)
	}
	for _, m := range p.Options.Mirrors {
		if m.Target == o.table {
			return p.revertMirror(o, m.Table)
		}
	}
	for _, alias := range aliases {
		if alias.Name == o.table && o.mention.Proxied {
			p.WayBack.aliases = append(p.WayBack.aliases, alias)
			_, err := p.addOriginal(o, "proxy:"+o.table, alias.Table)
			return err
		}
	}
	return nil
}

// removeApproval removes a table from its list, together with the blank that the migration has put before it.
func (p *Plan) removeApproval(o occurrence) {
	p.WayBack.renames.remove(o.place, max(o.mention.From-1, 0), o.mention.To)
}

// isStamp reports whether a table is the stamp of a recorded mirror.
func (p *Plan) isStamp(table string) bool {
	for target := range p.Record.Mirrors {
		if stamp.IsFor(table, target) {
			return true
		}
	}
	return false
}

// removeStamp removes a stamp, together with any pipemap that shields it, and with the separator before its mirror.
func (p *Plan) removeStamp(o occurrence) {
	mention := o.mention
	if mention.Compound != nil && mention.Compound.Text == stamp.Shielded(mention.Text) {
		mention = mention.Compound
	}
	rest := strings.TrimLeft(o.place.Raw[mention.To:], dict.Separators)
	p.WayBack.renames.remove(o.place, mention.From, len(o.place.Raw)-len(rest))
}

func (p *Plan) revertRaftTable(o occurrence, raftTable string) error {
	original := p.originalFor(o.place.String(), raftTable)
	if original == "" {
		return api.Errorf(api.Config, "%s uses proxy:%s, and %s does not record the original table", o.place, o.table, p.Observed.RecordPath()).
			Advise("name the table to export it to, as in: --name %s:%s=%s", p.proposeType(raftTable), p.Baseline.Path(raftTable), raftTable)
	}
	return p.restore(o, original, raftTable)
}

// revertMirror keeps a mirror that no migration has put there, that has no known original, or that is written to the original file.
func (p *Plan) revertMirror(o occurrence, raftTable string) error {
	isFromMigration := p.Record.HasMirror(o.table, raftTable) || p.Record.OriginalIn(o.place.String(), raftTable) != ""
	original := p.originalFor(o.place.String(), raftTable)
	expanded, _ := p.Baseline.Expand(original)
	if !isFromMigration || original == "" || expanded == o.table {
		p.WayBack.keptMirrors[o.table] = true
		return nil
	}
	return p.restore(o, original, raftTable)
}

// originalFor returns the table that should replace a raft table in a place, as main.cf would spell it, or "" if that is unknown.
func (p *Plan) originalFor(place, raftTable string) string {
	for table, name := range p.Options.Names {
		if name == raftTable {
			return table
		}
	}
	return p.Record.OriginalInAnyPlace(place, raftTable)
}

// restore replaces an occurrence by an original table. That gets another type of database if Postfix no longer has its own.
func (p *Plan) restore(o occurrence, original, raftTable string) error {
	expanded, _ := p.Baseline.Expand(original)
	name, _ := dict.ParseName(dict.TrimProxy(expanded)) // addOriginal reports an invalid name.
	available := withAvailableType(p.Baseline, name)
	if available != name {
		original = strings.TrimSuffix(expanded, name.String()) + available.String()
	}

	p.WayBack.renames.add(o.place, o.mention, original)
	t, err := p.addOriginal(o, original, raftTable)
	if err != nil {
		return err
	}
	if available != name {
		t.AddNote(fmt.Sprintf("this Postfix no longer has its type %s; --name chooses another", name.Type))
	}
	return nil
}

// addOriginal adds an original table to the plan, with a use in the place of an occurrence, and returns it.
func (p *Plan) addOriginal(o occurrence, original, raftTable string) (*Table, error) {
	for _, param := range maincf.References(original) {
		if !p.Baseline.Has(param) {
			return nil, api.Errorf(api.Config, "%s: the original of the raft table %s is %s, and main.cf has no %s", o.place, raftTable, original, param).
				Advise("set that parameter again, or name the table with --name TYPE:FILE=%s", raftTable)
		}
	}
	expanded, _ := p.Baseline.Expand(original)
	name, err := dict.ParseName(dict.TrimProxy(expanded))
	if err != nil {
		return nil, api.Errorf(api.Config, "%s: the original of the raft table %s: %v", o.place, raftTable, err)
	}

	t := p.tableNamed(name)
	if t.RaftTable != "" && t.RaftTable != raftTable {
		return nil, api.Errorf(api.Usage, "the raft tables %s and %s would both be exported to %s", t.RaftTable, raftTable, name).
			Advise("choose another table for one of them with --name")
	}
	t.RaftTable = raftTable
	use := p.addUse(t, o.place, o.mention, nil)
	use.Proxied = expanded != name.String()
	if use.isInAliasMaps && dict.DatabaseSuffix(name.Type) != "" {
		t.IsAliasFile = true
	}
	t.SkipsEntries = use.IsCache || load.IsServerTable(name)
	if t.SkipsEntries {
		t.State = Equal
		return t, nil
	}
	return t, mirror.CheckTarget(name)
}
