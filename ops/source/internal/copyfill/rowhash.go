package copyfill

// The hash of a row must change whenever its effect on the query may. So it covers the columns that the query uses, and the rows of other
// tables that are joined to it. Hashes are combined by addition, because a server returns rows in any order. The digests in stored copies
// are sums of these hashes (words.go), so any change here makes every copy ask for all its keys again.

import (
	"iter"
	"strings"

	"github.com/zeebo/xxh3"

	"postraft/dict"
	"postraft/dict/fallback/copytable"
	"postraft/ops/source/internal/queryshape"
)

// A rowHasher hashes the rows of one table as one query sees them.
type rowHasher struct {
	rows   *Rows
	roles  []queryshape.Role // by column; zero for one that only other queries use
	joined []joinIndex
}

func newRowHasher(use queryshape.Use, rows *Rows, joined []joinIndex) rowHasher {
	roles := make([]queryshape.Role, len(rows.columns))
	for i, name := range rows.columns {
		roles[i] = use.Columns[name]
	}
	return rowHasher{rows: rows, roles: roles, joined: joined}
}

// isName reports whether a cell may hold a part of a key.
func (h rowHasher) isName(cell Cell) bool {
	return h.roles[cell.Column]&queryshape.Name != 0
}

func (h rowHasher) hash(row []Cell) uint64 {
	var sum uint64
	for _, cell := range row {
		if h.roles[cell.Column] != 0 {
			column := h.rows.columns[cell.Column]
			sum += xxh3.HashStringSeed(cell.Stored, xxh3.HashString(column))
		}
	}
	for _, join := range h.joined {
		for value := range valuesIn(row, h.rows.index(join.parentColumn)) {
			for _, key := range joinKeys(value) {
				sum += join.sums[key]
			}
		}
	}
	return scramble(sum)
}

// A joinIndex has the hashes of the rows on one side of a join. For domain.id = mailbox.domain_id, it has those of the domains by their id,
// and its parentColumn is domain_id. Copies of a joinIndex share their content.
type joinIndex struct {
	parentColumn string
	sums         map[uint64]uint64 // by joinKeys
}

func newJoinIndex(parentColumn string) joinIndex {
	return joinIndex{parentColumn: parentColumn, sums: map[uint64]uint64{}}
}

// add adds the hash of a row, given the values of its joined column.
func (j joinIndex) add(values iter.Seq[string], hash uint64) {
	for value := range values {
		for _, key := range joinKeys(value) {
			j.sums[key] += hash
		}
	}
}

// joinKeys returns the keys of a value in a joinIndex. Two values share a key if a server may find them equal. A server may ignore case,
// accents and spaces, or compare 007 with 7 as numbers.
func joinKeys(value string) []uint64 {
	value = strings.TrimLeft(strings.ReplaceAll(value, " ", ""), "0")
	if dict.IsASCII([]byte(value)) {
		return []uint64{xxh3.HashString(strings.ToLower(value))}
	}
	var keys []uint64
	for _, spelling := range copytable.LooseSpellings(value) {
		keys = append(keys, xxh3.HashString(spelling))
	}
	return keys
}

// scramble makes a hash of a sum of hashes. Without it, two rows that swap a value would leave the total as it was.
func scramble(sum uint64) uint64 {
	const multiplier = 0xff51afd7ed558ccd
	sum = (sum ^ sum>>33 + 1) * multiplier
	sum = (sum ^ sum>>33) * multiplier
	return sum ^ sum>>33
}
