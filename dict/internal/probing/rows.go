package probing

import (
	"hash/maphash"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"postraft/dict"
	"postraft/dict/internal/copytable"
)

// A Cell is one value of a row, or of an LDAP entry.
type Cell struct {
	Column string // unique on the server
	Value  []byte

	HasNames bool // the query may compare the value with the key
	IsLink   bool // the query may join rows by the value
}

// A row is what remains of a row of the server.
type row struct {
	names []field
	links []field
}

// A field is a name or a link, with the column in which it was found.
type field struct {
	column string
	text   string
}

// A rowSet has the rows of one reading, by the hash of their cells. A row whose cells change is therefore another row.
type rowSet map[uint64]*row

// add adds a row to the set. It parses the cells only if the previous set lacks them.
func (s rowSet) add(cells []Cell, previous rowSet, seed maphash.Seed) {
	var hash maphash.Hash
	hash.SetSeed(seed)
	for _, cell := range cells {
		hash.WriteString(cell.Column)
		hash.Write(cell.Value)
		hash.WriteByte(0)
	}
	sum := hash.Sum64()
	if known := previous[sum]; known != nil {
		s[sum] = known
		return
	}

	parsed := &row{}
	for _, cell := range cells {
		if cell.HasNames || hasInternationalAddress(cell.Value) {
			for _, name := range namesIn(string(cell.Value)) {
				parsed.names = append(parsed.names, field{column: cell.Column, text: name})
			}
		}
		if cell.IsLink && len(cell.Value) > 0 && len(cell.Value) <= copytable.MaxKeyLen {
			parsed.links = append(parsed.links, field{column: cell.Column, text: strings.ToLower(string(cell.Value))})
		}
	}
	s[sum] = parsed
}

// hasInternationalAddress reports whether a value may contain an address outside ASCII. Such a value is asked for even if it is only a
// result. Otherwise the target of the alias joerg@example.com, jörg@example.com, would have no answer, because the two are similar.
func hasInternationalAddress(value []byte) bool {
	return !dict.IsASCII(value) && slices.Contains(value, '@')
}

// differences returns the rows that only one of two sets has.
func (s rowSet) differences(other rowSet) []*row {
	var rows []*row
	for _, pair := range [][2]rowSet{{s, other}, {other, s}} {
		for hash, r := range pair[0] {
			if pair[1][hash] == nil {
				rows = append(rows, r)
			}
		}
	}
	return rows
}

// namesIn returns the folded keys that a value suggests: the value itself, the items of a list, and the parts of an item such as
// smtp:ann@example.com.
func namesIn(value string) []string {
	value = strings.TrimSpace(value)
	if strings.Contains(value, "ß") {
		// Folding makes ss of this letter, but some collations equate it with one s.
		return slices.Concat(namesIn(strings.ReplaceAll(value, "ß", "ss")), namesIn(strings.ReplaceAll(value, "ß", "s")))
	}
	value = string(dict.Fold([]byte(value)))
	items := strings.FieldsFunc(value, func(r rune) bool { return r == ',' || r == ';' || unicode.IsSpace(r) })
	var names []string
	if len(items) != 1 {
		names = append(names, value)
	}
	for _, item := range items {
		names = append(names, item)
		if strings.ContainsAny(item, ":=") {
			names = append(names, item[strings.IndexAny(item, ":=")+1:], item[strings.LastIndexAny(item, ":=")+1:])
		}
	}
	for _, name := range names {
		names = append(names, withoutAccents(name)...)
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !isAskable(name) })
	slices.Sort(names)
	return slices.Compact(names)
}

// isAskable reports whether a copy can have an entry for a key.
func isAskable(key string) bool {
	return key != "" && len(key) <= copytable.MaxKeyLen && utf8.ValidString(key) && !copytable.HasMarker(key) &&
		!strings.ContainsFunc(key, unicode.IsControl) && !strings.Contains(key, `\`)
}

// withoutAccents returns the ASCII spellings that common collations equate with a name.
func withoutAccents(name string) []string {
	return slices.DeleteFunc(copytable.Spellings(name), func(spelling string) bool { return !dict.IsASCII([]byte(spelling)) })
}

// domainName matches a name that looks more like a domain than like first.last.
var domainName = regexp.MustCompile(`\.([a-z]{2,4}|example|invalid|local|localdomain|internal|email|cloud|online|xn--.*)$`)

// domainColumns returns the columns in which most bare names are domains. A single name does not tell: ann.li may be a login.
func (s rowSet) domainColumns() map[string]bool {
	votes := map[string]int{}
	for _, r := range s {
		for _, name := range r.names {
			switch {
			case strings.Contains(name.text, "@"):
			case strings.Contains(name.text, ".") && domainName.MatchString(name.text):
				votes[name.column]++
			default:
				votes[name.column]--
			}
		}
	}
	isDomainColumn := map[string]bool{}
	for column, balance := range votes {
		isDomainColumn[column] = balance >= 0
	}
	return isDomainColumn
}
