package copyfill

import (
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"postraft/dict"
	"postraft/dict/internal/copytable"
	"postraft/dict/internal/queryshape"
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

	// joined has the rows that are joined to each use of a table. It has an element for each of Plan.Uses.
	joined [][]joinedRows
}

// joinedRows has the sum of the hashes of some rows, by the value that a column of their parent must have.
type joinedRows struct {
	parentColumn string
	byValue      map[uint64]uint64
}

// readWords returns the words of a query's rows and literals, and sets rule.CommonRows.
func readWords(query Query, tables map[string]*Rows, rule *copytable.Rule) copytable.Set {
	r := &wordReader{rule: rule, joined: make([][]joinedRows, len(query.Plan.Uses))}
	for i, use := range slices.Backward(query.Plan.Uses) { // A parent comes after the rows that are joined to it.
		r.readUse(use, r.joined[i], tables[use.Table])
	}
	for _, literal := range query.Literals {
		r.addWords(literal, 0)
	}
	for _, domain := range query.Domains {
		r.addWords(domain, xxh3.HashString(domain))
	}

	if gate := query.Plan.Gate; gate != nil {
		rows := tables[gate.Table]
		column := rows.index(gate.Name)
		for row := range rows.all {
			for domain := range valuesIn(row, column) {
				r.addToGate(domain)
			}
		}
	} else if query.hasDomainGate() {
		for _, domain := range query.Domains {
			r.addToGate(domain)
		}
	}
	return r.words.Set()
}

func (r *wordReader) addWords(text string, rows uint64) {
	for word := range r.rule.Words(text) {
		r.words.Add(word, rows)
	}
}

func (r *wordReader) addToGate(domain string) {
	for word := range r.rule.Words(domain) {
		r.words.AddToGate(word)
	}
}

// readUse adds the words of one use of a table, and sends the hash of each row along its paths.
func (r *wordReader) readUse(use queryshape.Use, joined []joinedRows, rows *Rows) {
	roles := make([]queryshape.Role, len(rows.Columns()))
	seeds := make([]uint64, len(roles))
	for i, name := range rows.Columns() {
		roles[i] = use.Columns[name]
		seeds[i] = xxh3.HashString(name)
	}
	var followers []func(row []Cell, hash uint64)
	for _, path := range use.Paths {
		followers = append(followers, r.followerOf(path, rows))
	}

	for row := range rows.all {
		var sum uint64
		for _, cell := range row {
			if roles[cell.Column] != 0 {
				sum += scramble(seeds[cell.Column] ^ xxh3.HashString(cell.Value))
			}
			if roles[cell.Column]&queryshape.Name != 0 {
				r.addWords(cell.Value, 0)
			}
		}
		for _, others := range joined {
			for value := range valuesIn(row, rows.index(others.parentColumn)) {
				for _, spelling := range joinValues(value) {
					sum += others.byValue[spelling]
				}
			}
		}

		hash := scramble(sum)
		if len(followers) == 0 {
			r.rule.CommonRows += hash
		}
		for _, follow := range followers {
			follow(row, hash)
		}
	}
}

// followerOf returns a function that sends the hash of a row along a path.
func (r *wordReader) followerOf(path queryshape.Path, rows *Rows) func(row []Cell, hash uint64) {
	column := rows.index(path.Column)
	if !path.IsJoin() {
		return func(row []Cell, hash uint64) { r.followKeyPath(path, row, column, hash) }
	}

	byValue := map[uint64]uint64{}
	r.joined[path.Parent] = append(r.joined[path.Parent], joinedRows{parentColumn: path.ParentColumn, byValue: byValue})
	return func(row []Cell, hash uint64) {
		for value := range valuesIn(row, column) {
			for _, spelling := range joinValues(value) {
				byValue[spelling] += hash
			}
		}
	}
}

// followKeyPath adds the hash of a row to the words in one of its columns. If the row can match without a word, it concerns every key.
func (r *wordReader) followKeyPath(path queryshape.Path, row []Cell, column int, hash uint64) {
	isEmpty := true
	for value := range valuesIn(row, column) {
		hasWord := false
		for word := range r.rule.Words(value) {
			if !word.FollowsLocalPart || !path.HasLocalPart {
				r.words.Add(word, hash)
				hasWord = true
			}
		}
		if strings.TrimSpace(value) == "" {
			continue
		}
		isEmpty = false
		if !hasWord {
			r.rule.CommonRows += hash
		}
	}
	if isEmpty && path.MayBeEmpty {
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
