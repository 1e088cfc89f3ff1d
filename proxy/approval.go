package proxy

import (
	"io"
	"os"
	"strings"

	"postraft/dict"
)

// An Approval is the set of tables that a service may open, as proxymap(8) reads it from proxy_read_maps or
// proxy_write_maps. It is immutable. The zero value approves no table.
type Approval struct {
	File    string // name of the file that lists the tables, for the log; main.cf if empty; set before Service.Approve
	tables  map[string]struct{}
	allRaft bool
}

// ApproveAllRaft returns an Approval of all raft tables and no others.
func ApproveAllRaft() *Approval { return &Approval{allRaft: true} }

// ApproveTables returns an Approval of these tables. Each is a maptype:mapname without "proxy:".
func ApproveTables(tables [][]byte) *Approval {
	a := &Approval{tables: map[string]struct{}{}}
	for _, t := range tables {
		a.tables[string(t)] = struct{}{}
	}
	return a
}

// ParseApproval parses values of proxy_read_maps or proxy_write_maps, with $parameters already expanded.
//
// Words are separated by commas and white space. Text in balanced braces is one word; only its first inner word counts.
// The members of unionmap: and pipemap: tables are parsed too. A word that begins with "/" names a file with more
// words, as in Postfix 3.11. A word that begins with "proxy:" approves the rest of the word, byte for byte.
func ParseApproval(lists ...string) *Approval {
	a := &Approval{tables: map[string]struct{}{}}
	for _, list := range lists {
		a.add(list, 0)
	}
	return a
}

// maxDepth limits the nesting of braces and files.
const maxDepth = 20

func (a *Approval) add(list string, depth int) {
	if depth > maxDepth {
		return
	}
	for rest := list; ; {
		var word string
		if word, rest = dict.NextWord(rest); word == "" {
			return
		}
		a.addWord(word, depth)
	}
}

func (a *Approval) addWord(word string, depth int) {
	if inner := dict.Unbrace(word); inner != word {
		first, _ := dict.NextWord(inner)
		if first != "" && first[0] != '{' {
			a.addWord(first, depth+1)
		}
		return
	}
	switch {
	case word[0] == '/':
		a.addFile(word, depth+1)
	case strings.HasPrefix(word, "unionmap:"), strings.HasPrefix(word, "pipemap:"):
		_, members, _ := strings.Cut(word, ":")
		if inner := dict.Unbrace(members); inner != members {
			a.add(inner, depth+1)
		}
	case strings.HasPrefix(word, "proxy:"):
		if table := dict.TrimProxy(word); strings.Contains(table, ":") {
			a.tables[table] = struct{}{}
		}
	}
}

// addFile adds the words of a file. A file that cannot be read approves nothing.
func (a *Approval) addFile(path string, depth int) {
	f, err := os.Open(path)
	if err != nil {
		return
	}
	defer f.Close()
	for line, err := range dict.LogicalLines(io.LimitReader(f, 16<<20)) {
		if err != nil {
			return
		}
		if !line.Comment && !line.Orphan {
			a.add(string(line.Text), depth)
		}
	}
}

// Allows reports whether a table is approved. The table is a maptype:mapname without "proxy:". The defer lookup is always approved.
func (a *Approval) Allows(table string) bool {
	if table == dict.RaftType+":"+dict.DeferTable {
		return true
	}
	if raft, isRaft := strings.CutPrefix(table, dict.RaftType+":"); a == nil || isRaft && dict.IsReserved(raft) {
		return false
	}
	if _, ok := a.tables[table]; ok {
		return true
	}
	return a.allRaft && strings.HasPrefix(table, dict.RaftType+":")
}

// allowsAllRaft reports whether all raft tables are approved, also those that are asked for by an alias.
func (a *Approval) allowsAllRaft() bool { return a != nil && a.allRaft }

// Tables returns the listed tables, unsorted.
func (a *Approval) Tables() [][]byte {
	tables := make([][]byte, 0, len(a.tables))
	for t := range a.tables {
		tables = append(tables, []byte(t))
	}
	return tables
}
