package migration

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/api"
	"postraft/ops/host/fsutil"
	"postraft/ops/postfix/cfedit"
	"postraft/ops/postfix/dbfile"
	"postraft/ops/postfix/frontend"
	"postraft/ops/postfix/stamp"
)

// Live is the present configuration of a Postfix instance and its agent.
type Live struct {
	Parameter func(name string) string // returns the expanded value of a parameter of main.cf
	Master    *cfedit.Master

	// Main has the variables that Parameter may lack. postconf(1) omits a variable of the site once no parameter refers to it, as
	// happens to "kind" when a migration replaces ${kind}:/etc/postfix/virtual.
	Main maincf.Main

	// These are the agent's settings, in the same form as in a Record.
	Mirrors map[string]string
	Aliases map[string]string
	DataDir string // empty if the agent was not asked

	UsesAgentSockets bool // Postfix connects to sockets of the agent, and so needs no front end
}

// A Difference is one respect in which a relay is no longer as it was migrated.
type Difference struct {
	Table string // the raft table that is affected; may be empty
	Text  string // a clause that says what differs, and what that does to mail

	Impact api.Impact // empty if it is not known

	UnwatchedTable string // the raft table of a published file, if the difference is that the agent does not watch that file
	NeedsMerge     bool   // Postfix reads an original file beside its table, so a repair must not drop the edits of that file
}

// Compare returns what has been undone of a migration. It reports only what has returned to its state before the migration, because
// any other edit, such as removing a table from a parameter, is the operator's own business.
func Compare(record *Record, live Live) []Difference {
	return slices.Concat(
		compareFrontEnds(live),
		compareStandby(record, live),
		compareReplacements(record, live),
		compareAssignments(record, live),
		compareOverrides(record, live),
		compareRestartClass(live),
		compareAgent(record, live))
}

// compareFrontEnds reports a front end that is gone. Package connection reports one that does not work, whether or not the relay is migrated.
func compareFrontEnds(live Live) []Difference {
	for _, service := range live.proxymapServices() {
		if !live.UsesAgentSockets && !live.isFrontEnd(service) {
			text := fmt.Sprintf("master.cf has lost the front end for %s, so mail that needs a raft table is deferred", service)
			return []Difference{{Text: text, Impact: api.ImpactDeferred}}
		}
	}
	return nil
}

func compareReplacements(record *Record, live Live) []Difference {
	var differences []Difference
	lists := live.listsOf(record)
	for _, x := range record.ActiveReplacements() {
		list := lists[x.Parameter]
		if table := live.findRevertedTable(list, x); table != "" {
			text := fmt.Sprintf("%s in %s names %s again, so Postfix misses the changes of table %s",
				x.Parameter, fileOf(x.Parameter), table, x.RaftTable)
			differences = append(differences, Difference{Table: x.RaftTable, Text: text, Impact: api.ImpactRejected})
		}
		if table := live.findTableAddedAgain(list, record, x); table != "" {
			text := fmt.Sprintf("%s in %s names %s again, beside table %s, so entries that are deleted from the table keep working",
				x.Parameter, fileOf(x.Parameter), table, x.RaftTable)
			differences = append(differences, Difference{Table: x.RaftTable, Text: text, NeedsMerge: true})
		}
	}
	return differences
}

func compareAssignments(record *Record, live Live) []Difference {
	var differences []Difference
	for _, a := range record.Assignments {
		service, _ := splitService(a.Parameter)
		if service != "" && live.Master.Command(service) == nil {
			continue
		}
		if slices.Equal(dict.Words(live.Value(a.Parameter)), dict.Words(live.expand(a.Before))) {
			text := fmt.Sprintf("%s has lost the value of %s that the migration has set", fileOf(a.Parameter), a.Parameter)
			differences = append(differences, Difference{Text: text})
		}
	}
	return differences
}

// compareRestartClass reports a class for the restart stamp that main.cf still defines, but no longer lists. The record does not say whether
// the migration has added the stamp, so only the definition shows that. A relay that has never had the stamp is not reported.
func compareRestartClass(live Live) []Difference {
	_, isDefined := stamp.InRestartDefinition(live.expand("$" + stamp.RestartClass))
	if !isDefined || stamp.HasRestartClass(live.Parameter(stamp.ClassesParameter)) {
		return nil
	}
	text := fmt.Sprintf("%s in main.cf has lost the restriction class %s, so a change of a domain may need a reload of Postfix",
		stamp.ClassesParameter, stamp.RestartClass)
	return []Difference{{Text: text, Impact: api.ImpactNone}}
}

func compareAgent(record *Record, live Live) []Difference {
	var differences []Difference
	for _, target := range slices.Sorted(maps.Keys(record.Mirrors)) {
		if live.Mirrors[target] == "" && live.reads(record, target) {
			differences = append(differences, describeLostMirror(target, record.Mirrors[target]))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(record.Aliases)) {
		if live.Aliases[name] == "" {
			text := fmt.Sprintf("the agent has lost the alias for %s, so Postfix reads that table again", name)
			differences = append(differences, Difference{Table: record.Aliases[name], Text: text, Impact: api.ImpactRejected})
		}
	}
	return differences
}

// describeLostMirror returns the difference for a mirror that Postfix reads, and that the agent no longer writes.
func describeLostMirror(target, raftTable string) Difference {
	if isFileMissing(target) {
		text := fmt.Sprintf("the mirror %s is missing, and the agent has lost its setting, so mail that needs it is deferred", target)
		return Difference{Table: raftTable, Text: text, Impact: api.ImpactDeferred}
	}
	text := fmt.Sprintf("the agent has lost the setting for the mirror %s, so that file is frozen", target)
	return Difference{Table: raftTable, Text: text, Impact: api.ImpactRejected}
}

// isFileMissing reports whether the file that Postfix opens for a table does not exist. That is the database, if the type has one.
func isFileMissing(table string) bool {
	if _, isDatabase := dbfile.ParseName(table); isDatabase {
		return dbfile.FindFile(table) == ""
	}
	_, path, _ := strings.Cut(table, ":")
	return fsutil.IsMissing(path)
}

// IsMigrated reports whether the instance should be as the record describes it. If the record does not say, any remaining part of the
// migration shows that nobody has migrated back.
func (l Live) IsMigrated(record *Record) bool {
	if record.State != Unknown {
		return record.State == Migrated
	}
	hasFrontEnd := slices.ContainsFunc(l.proxymapServices(), l.isFrontEnd)
	lists := l.listsOf(record)
	isInEffect := func(x Replacement) bool { return hasFrontEnd || lists[x.Parameter].raftTables[x.RaftTable] }
	return slices.ContainsFunc(record.ActiveReplacements(), isInEffect)
}

// OriginalOf returns the expanded name of an original table, without "proxy:". It is zero if the name is invalid.
func (l Live) OriginalOf(x Replacement) dict.Name {
	name, _ := dict.ParseName(dict.TrimProxy(l.expand(x.Original)))
	return name
}

// HasLostVariable reports whether an original table is written with a variable that main.cf no longer has. OriginalOf may then be wrong.
func (l Live) HasLostVariable(x Replacement) bool {
	return slices.ContainsFunc(maincf.References(x.Original), func(name string) bool { return l.definitionOf(name) == "" })
}

// ReturnedOriginals returns the original table for each active replacement whose parameter names it again, instead of the raft table or
// beside it. The type may have changed, as when a template has moved from hash to lmdb. A file that is watched or excepted is there on
// purpose.
func (l Live) ReturnedOriginals(record *Record) map[Replacement]string {
	returned := map[Replacement]string{}
	lists := l.listsOf(record)
	for _, x := range record.ActiveReplacements() {
		list := lists[x.Parameter]
		if table := cmp.Or(l.findRevertedTable(list, x), l.findTableAddedAgain(list, record, x)); table != "" {
			returned[x] = table
		}
	}
	return returned
}

// reads reports whether a recorded parameter names a mirror.
func (l Live) reads(record *Record, mirror string) bool {
	names := func(parameter string) bool { return maincf.Names(l.Value(parameter))[mirror] }
	return slices.ContainsFunc(record.Replacements, func(x Replacement) bool { return names(x.Parameter) }) ||
		slices.ContainsFunc(record.Assignments, func(a Assignment) bool { return names(a.Parameter) })
}

func (l Live) proxymapServices() []string {
	return []string{l.Parameter("proxymap_service_name"), l.Parameter("proxywrite_service_name")}
}

func (l Live) isFrontEnd(service string) bool {
	files := frontend.Instance{Master: maincf.ParseMaster("master.cf", string(l.Master.Bytes())), Value: l.Parameter}
	return frontend.Trace(files, frontend.Need{Service: service}, frontend.Agent{}).HasFrontEnd
}

// Value returns the expanded value of a parameter. That of a missing override is empty.
func (l Live) Value(parameter string) string {
	service, name := splitService(parameter)
	if service == "" {
		return l.Parameter(name)
	}
	value, _ := l.Master.Override(service, name)
	return l.expand(value)
}

// expand replaces the references to parameters. It returns an invalid text unchanged.
func (l Live) expand(text string) string {
	expansion, err := maincf.ExpandValue(text, func(name string) (string, bool) { return l.definitionOf(name), true })
	if err != nil {
		return text
	}
	return expansion.Text
}

// definitionOf returns the text that a reference to a parameter stands for. That text may have further references.
func (l Live) definitionOf(name string) string {
	if value := l.Parameter(name); value != "" {
		return strings.ReplaceAll(value, "$", "$$") // The value has been expanded already, so a "$" in it is literal.
	}
	assignment, _ := l.Main.Find(name)
	return assignment.Value
}

// splitService returns the name/type of a parameter's service, which is empty for main.cf, and its plain name.
func splitService(parameter string) (service, name string) {
	service, name, hasService := strings.CutLast(parameter, "/")
	if !hasService {
		return "", parameter
	}
	return service, name
}

func fileOf(parameter string) string {
	if strings.Contains(parameter, "/") {
		return "master.cf"
	}
	return "main.cf"
}
