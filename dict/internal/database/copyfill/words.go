package copyfill

import (
	"iter"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"postraft/dict"
	"postraft/dict/internal/database/copytable"
	"postraft/dict/internal/database/queryshape"
)

// This file derives the set of words from the rows. The hash of each row travels along the paths of the query's plan:
//
//	domain    id = 7, active = 1              the path is a join, so the hash is added to that of each mailbox with domain_id = 7
//	mailbox   ann@example.com, domain_id = 7  the path is the key, so the hash is added to the digest of the word "ann"
//	settings  maintenance = 0                 there is no path, so the hash is added to the rule's CommonRows
//
// Disabling the domain thus changes the digest of "ann", and with it the stamp of each key that has this word.

// A wordReader holds the state of readWords.
type wordReader struct {
	rule  *copytable.Rule
	words copytable.WordList

	// children has the hashes that have travelled to each of Plan.Uses through joins.
	children [][]joinedHashes
}

// joinedHashes has the sum of the hashes of some rows, by the value that a column of their parent must have.
type joinedHashes struct {
	parentColumn string
	byValue      map[uint64]uint64
}

// noRows is the digest of a word that leads to no row.
const noRows = 0

// readWords returns the words of a query's rows and literals, and sets rule.CommonRows.
func readWords(query Query, tables map[string]*Rows, rule *copytable.Rule) copytable.Set {
	r := &wordReader{rule: rule, children: make([][]joinedHashes, len(query.Plan.Uses))}

	// A plan lists each parent before its children, and needs their hashes, so it is read backwards.
	for i, use := range slices.Backward(query.Plan.Uses) {
		r.readUse(use, r.children[i], tables[use.Table])
	}
	for _, literal := range query.Literals {
		r.addWords(literal, noRows)
	}
	for _, domain := range query.Domains {
		r.addWords(domain, xxh3.HashString(domain)) // Adding a domain to the setting changes its answers, as a row would.
	}
	r.readGate(query, tables)
	return r.words.Set()
}

func (r *wordReader) addWords(text string, digest uint64) {
	for word := range r.rule.Words(text) {
		r.words.Add(word, digest)
	}
}

// readGate marks the only domains in which the query can find anything, if it has such a column or the setting "domain".
func (r *wordReader) readGate(query Query, tables map[string]*Rows) {
	var domains []string
	if gate := query.Plan.Gate; gate != nil {
		rows := tables[gate.Table]
		for row := range rows.all {
			domains = slices.AppendSeq(domains, valuesIn(row, rows.index(gate.Name)))
		}
	} else if query.hasDomainGate() {
		domains = query.Domains
	}
	for _, domain := range domains {
		for word := range r.rule.Words(domain) {
			r.words.AddToGate(word)
		}
	}
}

// readUse adds the words of one use of a table, and sends the hash of each row along its paths.
func (r *wordReader) readUse(use queryshape.Use, children []joinedHashes, rows *Rows) {
	roles := make([]queryshape.Role, len(rows.Columns())) // Zero marks a column that only other queries use.
	for i, name := range rows.Columns() {
		roles[i] = use.Columns[name]
	}
	joins := make([]joinedHashes, len(use.Paths))
	for i, path := range use.Paths {
		if path.IsJoin() {
			joins[i] = joinedHashes{parentColumn: path.ParentColumn, byValue: map[uint64]uint64{}}
		}
	}

	for row := range rows.all {
		for _, cell := range row {
			if roles[cell.Column]&queryshape.Name != 0 {
				r.addWords(cell.Value, noRows)
			}
		}
		hash := hashOfRow(row, rows, roles, children)
		if len(use.Paths) == 0 {
			r.rule.CommonRows += hash
		}
		for i, path := range use.Paths {
			values := valuesIn(row, rows.index(path.Column))
			if path.IsJoin() {
				joins[i].add(values, hash)
			} else {
				r.followKeyPath(path, values, hash)
			}
		}
	}
	for i, path := range use.Paths {
		if path.IsJoin() {
			r.children[path.Parent] = append(r.children[path.Parent], joins[i])
		}
	}
}

// hashOfRow returns a hash of the cells that have a role, and of the rows that are joined to the row.
func hashOfRow(row []Cell, rows *Rows, roles []queryshape.Role, children []joinedHashes) uint64 {
	var sum uint64
	for _, cell := range row {
		if roles[cell.Column] != 0 {
			sum += xxh3.HashStringSeed(cell.Value, xxh3.HashString(rows.Columns()[cell.Column]))
		}
	}
	for _, child := range children {
		for value := range valuesIn(row, rows.index(child.parentColumn)) {
			for _, spelling := range joinValues(value) {
				sum += child.byValue[spelling]
			}
		}
	}
	return scramble(sum)
}

func (j joinedHashes) add(values iter.Seq[string], hash uint64) {
	for value := range values {
		for _, spelling := range joinValues(value) {
			j.byValue[spelling] += hash
		}
	}
}

// followKeyPath adds the hash of a row to the words in the values of one of its columns. A row that can match a key without any word in
// common, through a value such as "<>" or an empty part of a concatenation, concerns every key.
func (r *wordReader) followKeyPath(path queryshape.Path, values iter.Seq[string], hash uint64) {
	isEmpty := true
	hasWordlessValue := false
	for value := range values {
		if strings.TrimSpace(value) == "" {
			continue
		}
		isEmpty = false
		hasWord := false
		for word := range r.rule.Words(value) {
			// A key must have the local part of such an address to match it, so the other keys of its domain are not concerned.
			isMereDomain := word.FollowsLocalPart && path.HasLocalPart
			if !isMereDomain {
				r.words.Add(word, hash)
				hasWord = true
			}
		}
		hasWordlessValue = hasWordlessValue || !hasWord
	}
	if hasWordlessValue || isEmpty && path.MayBeEmpty {
		r.rule.CommonRows += hash
	}
}

// joinValues returns hashes of which two values share one if a server may find them equal. It may ignore case, accents and spaces, or
// compare 007 with 7 as numbers.
func joinValues(value string) []uint64 {
	value = strings.TrimLeft(strings.ReplaceAll(value, " ", ""), "0")
	if dict.IsASCII([]byte(value)) {
		return []uint64{xxh3.HashString(strings.ToLower(value))}
	}
	var hashes []uint64
	for _, spelling := range copytable.LooseSpellings(value) {
		hashes = append(hashes, xxh3.HashString(spelling))
	}
	return hashes
}

// scramble makes a hash of a sum of hashes. Without it, two rows that swap a value would leave the total as it was.
func scramble(sum uint64) uint64 {
	const multiplier = 0xff51afd7ed558ccd
	sum = (sum ^ sum>>33 + 1) * multiplier
	sum = (sum ^ sum>>33) * multiplier
	return sum ^ sum>>33
}
