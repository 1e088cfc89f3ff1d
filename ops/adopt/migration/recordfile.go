package migration

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// A Record is stored as text, so that a migration by hand can append to it from a shell. Later lines override earlier ones:
//
//	mirror hash:/var/lib/postraft-mirrors/aliases=aliases
//	alias_maps hash:/etc/aliases=aliases
//	set "local/unix/alias_maps" "hash:/var/lib/postraft-mirrors/aliases"
//	migrated
//
// A stored record may have only the first two forms. None of the others ends with "=" and the name of a table.

// RecordFile is the name of the record in the configuration directory of Postfix.
const RecordFile = "postraft.adopted"

// ReadRecord returns the record in a configuration directory. It is empty if the instance was never migrated.
func ReadRecord(configDir string) (*Record, error) {
	text, err := os.ReadFile(filepath.Join(configDir, RecordFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return ParseRecord(text), nil
}

// ParseRecord parses a record. It skips the lines that it does not know, which a later version may have written.
func ParseRecord(text []byte) *Record {
	r := &Record{
		Mirrors:      map[string]string{},
		Aliases:      map[string]string{},
		Fallbacks:    map[string]string{},
		WatchedFiles: map[string]string{},
	}
	var others []string
	for line := range strings.Lines(strings.TrimPrefix(string(text), "\ufeff")) {
		line = strings.TrimSpace(line)
		// The mirrors come first, so that none is taken for an original, wherever its line stands.
		pair, isMirror := strings.CutPrefix(line, "mirror ")
		if target, raft, ok := cutPair(pair); ok && isMirror {
			r.Mirrors[target] = raft
		} else {
			others = append(others, line)
		}
	}
	for _, line := range others {
		r.parseLine(line)
	}
	return r
}

func (r *Record) parseLine(line string) {
	keyword, rest, _ := strings.Cut(line, " ")
	original, raft, isPair := cutPair(rest)
	switch {
	case strings.HasPrefix(line, "#"):
	case State(line) == Reverted:
		r.MarkReverted()
	case State(line) == Started || State(line) == Migrated:
		r.State = State(line)
	case strings.HasPrefix(rest, `"`):
		r.parseQuoted(keyword, unquoteAll(rest))
	case isPair:
		r.AddReplacement(Replacement{Parameter: keyword, Original: original, RaftTable: raft})
		if r.State != Migrated {
			r.State = Unknown // A new migration by hand has begun.
		}
	}
}

func (r *Record) parseQuoted(keyword string, args []string) {
	switch {
	case keyword == "undone" && len(args) == 2:
		r.MarkUndone(args[0], args[1])
	case keyword == "uses" && len(args) == 2:
		r.MarkActive(args[0], args[1])
	case keyword == "alias" && len(args) == 2:
		r.Aliases[args[0]] = args[1]
	case keyword == "fallback" && len(args) == 2:
		r.Fallbacks[args[0]] = args[1]
	case keyword == "published" && len(args) == 2:
		r.WatchedFiles[args[0]] = args[1]
	case keyword == "proxied" && len(args) == 2:
		r.AddPrefix(Prefix{Parameter: args[0], Table: args[1]})
	case keyword == "set" && len(args) == 2:
		r.Assignments = append(r.Assignments, Assignment{Parameter: args[0], Value: args[1], IsNew: true})
	case keyword == "set" && len(args) == 3:
		r.Assignments = append(r.Assignments, Assignment{Parameter: args[0], Value: args[1], Before: args[2]})
	case keyword == "deferred" && len(args) > 0:
		r.setDeferral(Deferral{Parameter: args[0], Before: args[1:]})
	case keyword == "agent" && len(args) == 4:
		r.Agent = AgentPaths{RunDir: args[0], DataDir: args[1], ConfigFile: args[2], AdoptFile: args[3]}
	case keyword == "once-published":
		r.OnceWatched = args
	case keyword == "except":
		r.Excepted = args
	case keyword == "explicit-defaults":
		r.ExplicitDefaults = args
	case keyword == "added-services":
		r.AddedServices = args
	}
}

// cutPair parses TABLE=RAFT. The name of the table may contain "=".
func cutPair(pair string) (table, raft string, ok bool) {
	table, raft, ok = strings.CutLast(pair, "=")
	if !ok || table == "" {
		return "", "", false
	}
	return table, raft, true
}

// unquoteAll parses a list of quoted strings. It returns nil if the text is anything else.
func unquoteAll(text string) []string {
	var args []string
	for text != "" {
		quoted, err := strconv.QuotedPrefix(text)
		if err != nil {
			return nil
		}
		arg, _ := strconv.Unquote(quoted) // QuotedPrefix has validated it.
		args = append(args, arg)
		text = strings.TrimSpace(text[len(quoted):])
	}
	return args
}

// quotedLine returns a line with quoted arguments, or "" if there are none.
func quotedLine(keyword string, args ...string) string {
	if len(args) == 0 {
		return ""
	}
	line := keyword
	for _, arg := range args {
		line += " " + strconv.Quote(arg)
	}
	return line
}

// Line returns the line that records a replacement.
func (x Replacement) Line() string {
	if x.Original == unknownOriginal {
		return quotedLine("uses", x.Parameter, x.RaftTable)
	}
	return fmt.Sprintf("%s %s=%s", x.Parameter, x.Original, x.RaftTable)
}

// UndoLine returns the line that marks a recorded replacement as undone.
func (x Replacement) UndoLine() string {
	return quotedLine("undone", x.Parameter, x.RaftTable)
}

func (a Assignment) line() string {
	if a.IsNew {
		return quotedLine("set", a.Parameter, a.Value)
	}
	return quotedLine("set", a.Parameter, a.Value, a.Before)
}

// Bytes returns the text of the record.
func (r *Record) Bytes() []byte {
	lines := []string{"# Written by postraft adopt, which needs this file to repair the migration and to undo it."}
	for _, target := range slices.Sorted(maps.Keys(r.Mirrors)) {
		lines = append(lines, fmt.Sprintf("mirror %s=%s", target, r.Mirrors[target]))
	}
	for _, x := range r.Replacements {
		lines = append(lines, x.Line())
		if x.IsUndone {
			lines = append(lines, x.UndoLine())
		}
	}
	for _, name := range slices.Sorted(maps.Keys(r.Aliases)) {
		lines = append(lines, quotedLine("alias", name, r.Aliases[name]))
	}
	for _, name := range slices.Sorted(maps.Keys(r.Fallbacks)) {
		lines = append(lines, quotedLine("fallback", name, r.Fallbacks[name]))
	}
	for _, raft := range slices.Sorted(maps.Keys(r.WatchedFiles)) {
		lines = append(lines, quotedLine("published", raft, r.WatchedFiles[raft]))
	}
	for _, prefix := range r.Prefixes {
		lines = append(lines, quotedLine("proxied", prefix.Parameter, prefix.Table))
	}
	for _, a := range r.Assignments {
		lines = append(lines, a.line())
	}
	for _, deferral := range r.Deferrals {
		lines = append(lines, deferral.line())
	}
	if r.Agent != (AgentPaths{}) {
		lines = append(lines, quotedLine("agent", r.Agent.RunDir, r.Agent.DataDir, r.Agent.ConfigFile, r.Agent.AdoptFile))
	}
	lines = append(lines,
		quotedLine("once-published", r.OnceWatched...),
		quotedLine("except", r.Excepted...),
		quotedLine("explicit-defaults", r.ExplicitDefaults...),
		quotedLine("added-services", r.AddedServices...),
		string(r.State))
	lines = slices.DeleteFunc(lines, func(line string) bool { return line == "" })
	return []byte(strings.Join(lines, "\n") + "\n")
}

// Clone returns an independent copy.
func (r *Record) Clone() *Record {
	return ParseRecord(r.Bytes())
}
