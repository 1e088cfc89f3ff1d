package copyfill

// This file guesses which addresses, local parts and domains the cells of one database row contain. A fallback copy asks the server for
// those in advance, because Postfix is likely to look them up. For example:
//
//	cell                          names
//	Ann@Example.com               the address ann@example.com
//	@example.com                  the domain example.com, which has a catch-all
//	smtp:ann@example.com, bob     those two items, and also ann@example.com
//	example.com                   a domain, unless the query compares the column with local parts

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"postraft/dict"
	"postraft/dict/fallback/copytable"
	"postraft/ops/source/internal/queryshape"
)

type rowNames struct {
	addresses []copytable.Key
	locals    []string
	domains   []string
	catchAlls []string // those of the domains for which the row seems to be a catch-all
}

// add adds the names in a value that a query may compare with the key. role may have a hint about what its column holds.
func (r *rowNames) add(value string, role queryshape.Role) {
	for _, name := range namesIn(value) {
		key := copytable.Split(name, "")
		switch {
		case key.At == "":
			r.addBareName(name, role)
		case key.User != "" && key.Domain != "":
			r.addresses = append(r.addresses, key)
		case key.Domain != "":
			r.domains = append(r.domains, key.Domain)
			r.catchAlls = append(r.catchAlls, key.Domain)
		case key.User != "":
			r.locals = append(r.locals, key.User)
		}
	}
}

// areAllDomains reports whether each name may be a domain. One with a dot may have been added as a local part too.
func (r *rowNames) areAllDomains() bool {
	isNoDomain := func(local string) bool { return !slices.Contains(r.domains, local) }
	return len(r.addresses) == 0 && !slices.ContainsFunc(r.locals, isNoDomain)
}

// addBareName adds a name without "@". The query may say what its column holds. Otherwise, a name with a dot is taken for a domain.
func (r *rowNames) addBareName(name string, role queryshape.Role) {
	hasDot := strings.Contains(name, ".")
	var isLocal, isDomain bool
	switch role & (queryshape.LocalPart | queryshape.Domain) {
	case queryshape.LocalPart:
		isLocal = true
	case queryshape.Domain:
		isDomain = true
	case 0:
		isLocal = !hasDot
		isDomain = hasDot
	default: // The column has both hints, for example because two tables have one of this name.
		isLocal = true
		isDomain = hasDot
	}
	if isLocal {
		r.locals = append(r.locals, name)
	}
	if isDomain {
		r.domains = append(r.domains, name)
	}
}

// addAddressesIn adds the addresses in any other value, such as the targets of an alias. Postfix looks those up too. A target such as
// @example.com makes an alias domain.
func (r *rowNames) addAddressesIn(value string) {
	if !strings.Contains(value, "@") {
		return
	}
	for _, name := range namesIn(value) {
		key := copytable.Split(name, "")
		switch {
		case key.Domain == "" || strings.ContainsFunc(name, copytable.IsListSeparator):
		case key.User == "":
			r.domains = append(r.domains, key.Domain)
		default:
			r.addresses = append(r.addresses, key)
		}
	}
}

// namesIn returns the folded keys that a value suggests: the value itself, the items of a list, the end of an item such as
// smtp:ann@example.com, and the ASCII spellings of all these.
func namesIn(value string) []string {
	value = strings.TrimSpace(value)
	if isPlainName(value) {
		return []string{value}
	}

	// With smtputf8_enable = no, Postfix folds only A to Z, and so looks up groß@example.com instead of gross@example.com.
	const onlyASCII = true
	folded := string(dict.Fold([]byte(value)))
	foldedInASCII := string(dict.AppendFoldAs(nil, []byte(value), onlyASCII))

	var names []string
	for _, form := range distinct(append(copytable.LooseSpellings(value), folded, foldedInASCII)) {
		isWhiteSpaceOrComma := func(r rune) bool { return r == ',' || unicode.IsSpace(r) }
		names = append(names, form)
		names = append(names, strings.FieldsFunc(form, isWhiteSpaceOrComma)...)
		for item := range strings.FieldsFuncSeq(form, copytable.IsListSeparator) {
			names = append(names, item, item[strings.IndexByte(item, '=')+1:])
		}
	}
	return slices.DeleteFunc(distinct(names), func(name string) bool { return !isAskable(name) })
}

// isPlainName reports whether a value is one folded name, as nearly all are.
func isPlainName(value string) bool {
	isOther := func(r rune) bool {
		return !('a' <= r && r <= 'z' || '0' <= r && r <= '9' || r == '.' || r == '@' || r == '-' || r == '_')
	}
	return value != "" && len(value) <= copytable.MaxKeyLen && !strings.ContainsFunc(value, isOther)
}

// isAskable reports whether a copy can have an entry for a key.
func isAskable(key string) bool {
	isUnfit := func(r rune) bool { return unicode.IsControl(r) || r == '\\' || r == utf8.RuneError }
	return key != "" && len(key) <= copytable.MaxKeyLen && !copytable.HasMarker(key) && !strings.ContainsFunc(key, isUnfit)
}
