package copyfill

// When a row of the database changes, a copy must stop giving each answer that the row could affect, but it does not know what the query
// means. This file gives it an index for that purpose.
//
// Each word has a digest, which is a sum of hashes of rows. An answer is valid only while the words of its key have the digests that they
// had when the server gave it.
//
// Invariant: if a row can affect the answer for a key, then changing the row changes the digest of at least one word of that key. A row
// that shares no word with such keys goes into Rule.CommonRows instead, a digest on which all answers depend. Adding a row to more digests
// than necessary is safe, and only causes needless lookups.
//
// The plan of the query has paths, which say how a key can reach the rows of each table. For example:
//
//	SELECT 1 FROM mailbox JOIN domain ON domain.id = domain_id, settings WHERE address = '%s' AND active AND NOT maintenance
//
//	table     row                             path                  the hash of the row is added to
//	domain    id = 7, active = 1              a join with mailbox   the hash of each mailbox with domain_id = 7
//	mailbox   ann@example.com, domain_id = 7  the key, in address   the digest of the word "ann"
//	settings  maintenance = 0                 none                  Rule.CommonRows
//
// Disabling the domain thus changes the hash of the mailbox, and so the digest of "ann", which invalidates the answer for ann@example.com.

import (
	"iter"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"postraft/dict/fallback/copytable"
	"postraft/ops/source/internal/queryshape"
)

// noDigest adds a word to the set without making it depend on a row.
const noDigest = 0

// A wordCollector holds the state of indexRows.
type wordCollector struct {
	rule       *copytable.Rule // splits a text into words
	trimmed    string          // see queryshape.Matching
	words      copytable.WordList
	commonRows uint64
}

// A rowIndex tells which state of the rows a key depends on.
type rowIndex struct {
	words        copytable.Set // with their digests
	commonRows   uint64        // the value for Rule.CommonRows
	hasAddresses bool          // the value for Rule.HasAddresses
}

// applyTo sets the fields of a rule that depend on the rows.
func (i rowIndex) applyTo(rule *copytable.Rule) {
	rule.CommonRows = i.commonRows
	rule.HasAddresses = i.hasAddresses
}

// checkRoomForIndex fails unless the memory budget has room for indexRows, which allocates its lists in large pieces. While they grow,
// they take about twice as much memory as the rows.
func checkRoomForIndex(job Job) error {
	var rowBytes int64
	isCounted := map[string]bool{} // A query may use a table several times.
	for _, use := range job.Query.Plan.Uses {
		if !isCounted[use.Table] {
			isCounted[use.Table] = true
			rowBytes += job.Tables[use.Table].size()
		}
	}

	memory := job.Memory.Sibling()
	defer memory.Release()
	return memory.Reserve(2 * rowBytes)
}

func indexRows(query Query, tables map[string]*Rows, rule *copytable.Rule) rowIndex {
	c := &wordCollector{rule: rule, trimmed: query.Plan.Trimmed}

	// In the example, a mailbox can be hashed only after its domain. A plan lists mailbox first, so it is read backwards.
	joinedTo := make([][]joinIndex, len(query.Plan.Uses)) // for each table, the hashes of the rows that are joined to it
	for i, use := range slices.Backward(query.Plan.Uses) {
		for pathIndex, hashes := range c.addTable(use, tables[use.Table], joinedTo[i]) {
			if path := use.Paths[pathIndex]; path.IsJoin() {
				joinedTo[path.Parent] = append(joinedTo[path.Parent], hashes)
			}
		}
	}
	for _, literal := range query.Plan.Literals {
		c.addWords(literal, noDigest) // The query itself names it, as in '%u' = 'postmaster'.
	}
	for _, domain := range query.Domains {
		c.addWords(domain, xxh3.HashString(domain)) // Adding a domain to Postfix's setting "domain" changes its answers, as a row would.
	}
	for _, domain := range gateDomains(query, tables) {
		for word := range rule.Words(domain) {
			c.words.AddToGate(word)
		}
	}
	addresses, hasAddresses := listAddresses(query, tables, rule)
	for _, address := range addresses {
		c.words.AddAddress(address)
	}
	return rowIndex{words: c.words.Set(), commonRows: c.commonRows, hasAddresses: hasAddresses}
}

// gateDomains returns the only domains in which the query can find anything, which are called its gate. They are the values of a column,
// as in WHERE name = '%d', or else those of Postfix's setting "domain". The result is nil if the query has no gate.
func gateDomains(query Query, tables map[string]*Rows) []string {
	gate := query.Plan.Gate
	if gate == nil {
		if query.hasDomainGate() {
			return query.Domains
		}
		return nil
	}
	var domains []string
	rows := tables[gate.Table]
	for row := range rows.all {
		domains = slices.AppendSeq(domains, valuesIn(row, rows.index(gate.Name)))
	}
	return domains
}

func (c *wordCollector) addWords(text string, digest uint64) {
	for word := range c.rule.Words(text) {
		c.words.Add(word, digest)
		for _, trimmed := range trimmedForms(word.Text, c.trimmed) {
			c.words.Add(copytable.Word{Text: trimmed}, noDigest)
		}
	}
}

// trimmedForms returns what remains of a text if a query removes a character from one end or from both. The character may be empty.
func trimmedForms(text, character string) []string {
	if character == "" || strings.Trim(text, character) == text {
		return nil
	}
	return []string{strings.TrimLeft(text, character), strings.TrimRight(text, character), strings.Trim(text, character)}
}

// addTable adds the words of one table, and adds the hash of each row wherever the table's paths say. joined has the hashes of the rows
// that are joined to it. The result has an element for each path: the hashes of its own rows if that is a join, or else the zero value.
func (c *wordCollector) addTable(use queryshape.Use, rows *Rows, joined []joinIndex) []joinIndex {
	hasher := newRowHasher(use, rows, joined)
	joins := make([]joinIndex, len(use.Paths))
	for i, path := range use.Paths {
		if path.IsJoin() {
			joins[i] = newJoinIndex(path.ParentColumn)
		}
	}

	for row := range rows.all {
		for _, cell := range row {
			if hasher.isName(cell) {
				c.addWords(cell.Value, noDigest)
			}
		}
		hash := hasher.hash(row)
		if len(use.Paths) == 0 {
			c.commonRows += hash
		}
		for i, path := range use.Paths {
			values := valuesIn(row, rows.index(path.Column))
			if path.IsJoin() {
				joins[i].add(values, hash)
			} else {
				c.addKeyColumn(path, values, hash)
			}
		}
	}
	return joins
}

// addKeyColumn adds the hash of a row to the words of a column that the query compares with the key. The column has no value if it is NULL,
// and may have several in LDAP.
//
// This relies on a matching key sharing a word with the value. Two kinds of row can match without that, and so concern every key: one whose
// value has no word, such as "<>", and one whose empty column the query concatenates with others.
func (c *wordCollector) addKeyColumn(path queryshape.Path, values iter.Seq[string], hash uint64) {
	isEmpty := true
	hasWordlessValue := false
	for value := range values {
		if strings.TrimSpace(value) == "" {
			continue
		}
		isEmpty = false
		if added := c.addKeyValue(path, value, hash); added == 0 {
			hasWordlessValue = true
		}
	}
	if hasWordlessValue || (isEmpty && path.MayBeEmpty) {
		c.commonRows += hash
	}
}

// addKeyValue adds the hash of a row to the words of one value, and returns their number.
func (c *wordCollector) addKeyValue(path queryshape.Path, value string, hash uint64) (added int) {
	for word := range c.rule.Words(value) {
		// Only a key with the local part "ann" can match ann@example.com, so the row does not concern the other keys in example.com.
		if path.HasLocalPart && word.FollowsLocalPart {
			continue
		}
		c.words.Add(word, hash)
		added++
	}
	return added
}
