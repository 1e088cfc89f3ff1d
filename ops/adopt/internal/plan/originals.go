package plan

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/usage"
	"postraft/ops/api"
	"postraft/ops/mirror"
	"postraft/proxy"
)

// This file plans a revert (adopt --leave) for each table that main.cf or master.cf names.
//
//	proxy:raft:virtual                         a raft table: its original replaces it
//	cidr:/var/lib/postraft-mirrors/nets        a mirror: likewise, unless the operator has set it up by hand
//	hash:/var/lib/postraft-mirrors/nets.stamp  the stamp of such a mirror: it is removed
//	proxy:raft:last_relay_recipient            an empty last table, or its mirror: it is removed
//	proxy:hash:/etc/postfix/virtual            a name that an alias in the agent maps to a raft table: it stays
//
// Any other table stays as it is. The originals come from the record of the migration, unless the operator names others with --name.
//
// There are two results. Revert.renames has the edits of the values, and Revert.Tables the originals that must get the current entries.

// An occurrence is a table as one parameter names it.
type occurrence struct {
	parameter *observe.Parameter
	word      *maincf.TableWord
	table     string // the expanded type:name, without "proxy:"
}

func (r *Revert) revertAll(aliases []api.Alias) error {
	isSpelledOut := map[string]bool{}
	for _, parameter := range r.Settings.Parameters {
		for _, word := range r.Settings.TableWords(parameter) {
			table, _ := r.Settings.Expand(word.Text)
			isSpelledOut[table] = true
			if r.Settings.NameParts[parameter.Name] {
				continue
			}
			if err := r.revert(occurrence{parameter: parameter, word: word, table: table}, aliases); err != nil {
				return err
			}
		}
	}
	return r.checkExpressions(isSpelledOut)
}

// checkExpressions deals with the tables that only an expression such as ${stress?...} yields, and that therefore cannot be replaced. A
// raft table among them is an error. The others remain in use, which protects a mirror from being deleted.
func (r *Revert) checkExpressions(isSpelledOut map[string]bool) error {
	for _, parameter := range r.Settings.Parameters {
		if observe.OnlyListsTables(parameter.Name) && r.Settings.IsUnfinished() {
			continue // The list has the temporary approvals of an interrupted migration, which are removed anyway.
		}
		for table := range maincf.Names(parameter.Expanded) {
			if isSpelledOut[table] || dict.IsDeferLookup(table) { // The baseline has removed the defer lookup.
				continue
			}
			if strings.HasPrefix(table, dict.RaftType+":") {
				return api.Errorf(api.Config, "%s names proxy:%s by an expression with $ that postraft cannot analyze", parameter, table).
					Advise("write the name of the table without the expression")
			}
			// Postfix looks nothing up in the tables of proxy_read_maps. That list was also expanded before the overrides of the
			// migration were undone, so it may still have their mirrors.
			if parameter.Name != "proxy_read_maps" {
				r.stillInUse[table] = true
			}
		}
	}
	return nil
}

// revert plans the revert for one occurrence, according to its kind.
func (r *Revert) revert(o occurrence, aliases []api.Alias) error {
	raftTable, isRaft := strings.CutPrefix(o.table, dict.RaftType+":")
	if observe.OnlyListsTables(o.parameter.Name) { // as in proxy_read_maps
		if cache := r.proxiedCaches[raftTable]; isRaft && cache != "" {
			r.renames.Add(o.parameter, o.word, cache) // The local cache needs the approval of the shared one.
			return nil
		}
		if _, isRecorded := r.RecordedEntry(o.parameter, o.word); isRaft || isRecorded || r.isUnusedLagQuery(o.table) {
			r.removeApproval(o)
		}
		return nil
	}
	if r.IsReloadStamp(o.table) {
		r.renames.RemoveReloadStamp(o.parameter, o.word)
		return nil
	}
	if isRaft && r.IsLastTable(raftTable) {
		r.removeLastTable(o, raftTable)
		return nil
	}
	if mirrored := r.Record.Mirrors[o.table]; r.IsLastTable(mirrored) {
		r.removeLastTable(o, mirrored)
		return nil
	}
	if isRaft {
		return r.revertRaftTable(o, raftTable)
	}
	for _, m := range r.Mirrors {
		if m.Target == o.table {
			return r.revertMirror(o, m.Table)
		}
	}
	for _, alias := range aliases {
		if alias.Name == o.table && o.word.Proxied {
			r.aliases = append(r.aliases, alias)
			_, err := r.addExport(o, "proxy:"+o.table, alias.Table)
			return err
		}
	}
	return nil
}

// isUnusedLagQuery reports whether a table is one of package lagfilter, and no filter has it any more. The baseline lacks the filters
// that the migration has set, unless the operator has edited them.
func (r *Revert) isUnusedLagQuery(table string) bool {
	return strings.HasPrefix(table, proxy.LagQueryPrefix) && !slices.ContainsFunc(r.Settings.Parameters, func(parameter *observe.Parameter) bool {
		return !observe.OnlyListsTables(parameter.Name) && maincf.Names(parameter.Raw)[table]
	})
}

// removeApproval removes a table from its list, together with the blank that the migration has put before it.
func (r *Revert) removeApproval(o occurrence) {
	blankBefore := max(o.word.From-1, 0)
	r.renames.Remove(o.parameter, blankBefore, o.word.To)
}

func (r *Revert) removeLastTable(o occurrence, raftTable string) {
	r.renames.RemoveWord(o.parameter, o.word)
	r.LastTables = append(r.LastTables, raftTable)
}

// CheckLastTableEmpty returns an error if somebody has put entries into a last table, because Postfix would lose those recipients.
func (r *Revert) CheckLastTableEmpty(raftTable string, entries int) error {
	if entries == 0 {
		return nil
	}
	return api.Errorf(api.Usage, "the raft table %s should be empty, but has entries that Postfix would lose", raftTable).
		Advise("nothing was changed; to keep them in a file, add this to the command: --name %s=%s",
			proposeDestination(&r.Baseline, raftTable), raftTable)
}

// revertRaftTable replaces a raft table by its original, which must be known.
func (r *Revert) revertRaftTable(o occurrence, raftTable string) error {
	if cache := r.proxiedCaches[raftTable]; cache != "" {
		return r.replaceByOriginal(o, cache, raftTable)
	}
	original := r.OriginalAsWritten(o.parameter.String(), raftTable)
	if original == "" {
		return api.Errorf(api.Config, "%s uses proxy:%s, and %s does not record the original table",
			o.parameter, o.table, r.Observed.RecordPath()).
			Advise("name the table to export it to, as in: --name %s=%s", proposeDestination(&r.Baseline, raftTable), raftTable)
	}
	return r.replaceByOriginal(o, original, raftTable)
}

// revertMirror replaces a mirror by the original of its raft table, if a migration has put it there. Otherwise the mirror stays in use.
func (r *Revert) revertMirror(o occurrence, raftTable string) error {
	isFromMigration := r.Record.HasMirror(o.table, raftTable) || r.Record.OriginalIn(o.parameter.String(), raftTable) != ""
	original := r.OriginalAsWritten(o.parameter.String(), raftTable)
	expanded, _ := r.Settings.Expand(original)
	isWrittenToOriginal := expanded == o.table
	if !isFromMigration || original == "" || isWrittenToOriginal {
		r.stillInUse[o.table] = true
		return nil
	}
	return r.replaceByOriginal(o, original, raftTable)
}

// replaceByOriginal edits the parameter of an occurrence to name an original table, and adds that table to the plan. If Postfix no longer has
// the original's type of database, as with hash on RHEL 10, the table gets another type.
func (r *Revert) replaceByOriginal(o occurrence, original, raftTable string) error {
	expanded, _ := r.Settings.Expand(original)          // A text that cannot be expanded is returned unchanged.
	name, _ := dict.ParseName(dict.TrimProxy(expanded)) // addExport reports an invalid name.
	available := usage.WithAvailableType(r.Settings, name)
	changesType := available != name
	if changesType {
		proxyPrefix := strings.TrimSuffix(expanded, name.String())
		original = proxyPrefix + available.String()
	}

	r.renames.Add(o.parameter, o.word, original)
	t, err := r.addExport(o, original, raftTable)
	if err != nil {
		return err
	}
	if changesType {
		t.AddNote(fmt.Sprintf("this Postfix no longer has its type %s; --name chooses another", name.Type))
	}
	return nil
}

// addExport adds an original table to the plan, so that it gets the entries of its raft table, and returns it.
func (r *Revert) addExport(o occurrence, original, raftTable string) (*Table, error) {
	name, isProxied, err := r.parseOriginal(o, original, raftTable)
	if err != nil {
		return nil, err
	}
	t := findTable(r.Tables, name.String())
	if t == nil {
		t = newTable(name)
		r.Tables = append(r.Tables, t)
	}
	if t.RaftTable != "" && t.RaftTable != raftTable {
		return nil, api.Errorf(api.Usage, "the raft tables %s and %s would both be exported to %s", t.RaftTable, raftTable, name).
			Advise("choose another table for one of them with --name")
	}
	t.RaftTable = raftTable

	use := r.Scanner().UseAt(r.Settings, name, o.parameter, o.word)
	use.Proxied = isProxied
	t.Uses = append(t.Uses, use)
	isDatabase := dict.DatabaseSuffix(name.Type) != ""
	if use.IsInAliasMaps && isDatabase {
		t.IsAliasFile = true
	}

	// Postfix fills a cache by itself, and a server has its own entries.
	t.SkipsEntries = use.IsCache || load.IsServerTable(name)
	if t.SkipsEntries {
		t.State = Equal
		return t, nil
	}
	return t, mirror.CheckTarget(name) // An export writes the same types of files as a mirror.
}

// parseOriginal expands the name of an original table, such as proxy:${indexed}virtual, with the present parameters.
func (r *Revert) parseOriginal(o occurrence, original, raftTable string) (name dict.Name, isProxied bool, err error) {
	for _, param := range maincf.References(original) {
		if !r.Settings.Has(param) {
			return dict.Name{}, false,
				api.Errorf(api.Config, "%s: the original of the raft table %s is %s, and main.cf has no %s",
					o.parameter, raftTable, original, param).
					Advise("set that parameter again, or name the table with --name TYPE:FILE=%s", raftTable)
		}
	}
	expanded, _ := r.Settings.Expand(original)
	withoutProxy := dict.TrimProxy(expanded)
	name, err = dict.ParseName(withoutProxy)
	if err != nil {
		return dict.Name{}, false, api.Errorf(api.Config, "%s: the original of the raft table %s: %v", o.parameter, raftTable, err)
	}
	return name, withoutProxy != expanded, nil
}
