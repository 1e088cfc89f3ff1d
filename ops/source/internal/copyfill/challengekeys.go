package copyfill

// A challenge asks a database for keys that it should not find, in order to expose a mistake in the analysis of a query (challenge.go). This
// file makes such keys from sample rows. It must not use that analysis, so it knows nothing about the columns, and tries what queries and
// servers commonly do with a value:
//
//	cells                   keys
//	ann@example.com         ann@example.com, ann, example.com, @example.com
//	bob, kim, example.com   bob, bob@example.com, bobkim@example.com, ...
//	42                      42, 042, 42@example.com, ...
//	håkan, 555-01           haakan, 55501, ...
//
// Only the start of the list is asked at first. So it begins with the first row of each table.

import (
	"cmp"
	"iter"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"postraft/dict"
	"postraft/dict/fallback/copytable"
)

const (
	maxChallengeKeys = 5000

	// maxAddressLength is the number of characters in the longest text that is taken for an address.
	maxAddressLength = 100
)

var (
	// addressCharacters does not limit the length, because package regexp would copy the Unicode tables for each repetition.
	addressCharacters = regexp.MustCompile(`^[\pL\pN._+@-]+$`)

	domainName = regexp.MustCompile(`^([\pL\pN-]+\.)+\pL+$`)
	digits     = regexp.MustCompile(`^\d+$`)
)

// challengeKeys returns distinct keys for a sample: those for the first row of each table, then those for the second, and so on.
func challengeKeys(sample []SampleTable) []string {
	maker := keyMaker{site: firstAddress(sample)}
	isMade := map[string]bool{}
	var keys []string
	for row := range rowsInTurn(sample) {
		for _, key := range maker.keysOfRow(valuesOfRow(row)) {
			if mayBeInAddress(key) && !isMade[key] {
				isMade[key] = true
				keys = append(keys, key)
			}
		}
		if len(keys) >= maxChallengeKeys {
			break
		}
	}
	return keys
}

// A keyMaker turns the values of a row into keys.
type keyMaker struct {
	site copytable.Key // supplies the part of an address that a row lacks
}

func rowsInTurn(tables []SampleTable) iter.Seq[[]string] {
	return func(yield func([]string) bool) {
		for i, hasMore := 0, true; hasMore; i++ {
			hasMore = false
			for _, table := range tables {
				if i >= len(table.Rows) {
					continue
				}
				hasMore = true
				if !yield(table.Rows[i]) {
					return
				}
			}
		}
	}
}

// valuesOfRow returns the folded values in a row, or the first items of its lists, that may be parts of addresses.
func valuesOfRow(row []string) []string {
	const maxItems = 3
	var values []string
	for _, cell := range row {
		isSeparator := func(r rune) bool { return r == '=' || copytable.IsListSeparator(r) }
		items := strings.FieldsFunc(string(dict.Fold([]byte(cell))), isSeparator)
		isHash := strings.Contains(cell, "$") || strings.HasPrefix(cell, "{") && !strings.HasSuffix(cell, "}") // as in {SSHA}...
		for _, item := range items[:min(len(items), maxItems)] {
			if mayBeInAddress(item) && !isHash {
				values = append(values, item)
			}
		}
	}
	return values
}

// mayBeInAddress reports whether a text may be an address or a part of one. That excludes the usual hashes of passwords.
func mayBeInAddress(text string) bool {
	return utf8.RuneCountInString(text) <= maxAddressLength && addressCharacters.MatchString(text)
}

// keysOfRow returns each value as it is and as a part of an address. Other spellings and pairs of values follow.
func (m keyMaker) keysOfRow(values []string) []string {
	domain := m.site.Domain
	if i := slices.IndexFunc(values, domainName.MatchString); i >= 0 {
		domain = values[i]
	}

	var keys, variants []string
	for i, value := range values {
		keys = append(keys, m.addressesWith(value, domain)...)
		for _, spelling := range otherSpellings(value) {
			variants = append(variants, m.addressesWith(spelling, domain)...)
		}
		if i > 0 && isWord(values[i-1]) && isWord(value) {
			variants = append(variants, values[i-1]+value+"@"+domain, values[i-1]+"."+value+"@"+domain)
		}
	}
	return append(keys, variants...)
}

func isWord(value string) bool {
	return !strings.ContainsAny(value, "@.") && !digits.MatchString(value)
}

// addressesWith returns a value, and the keys that it may be a part of, or that may be a part of it.
func (m keyMaker) addressesWith(value, domain string) []string {
	parts := copytable.Split(value, "")
	switch {
	case parts.At != "" && parts.User != "":
		return []string{value, parts.User, parts.Domain, m.site.User + "@" + parts.Domain}
	case parts.At != "":
		return []string{value, parts.Domain, m.site.User + value}
	case domainName.MatchString(value):
		return []string{value, m.site.User + "@" + value, value + "@" + m.site.Domain} // It may be a name such as ann.lee.
	default:
		return []string{value, value + "@" + domain}
	}
}

// otherSpellings returns texts that some servers take for a value.
func otherSpellings(value string) []string {
	if digits.MatchString(value) {
		return []string{"0" + value}
	}
	spellings := []string{
		strings.NewReplacer("å", "aa").Replace(value),
		strings.NewReplacer("aa", "å").Replace(value),
		strings.NewReplacer("-", "", "_", "").Replace(value),
		strings.Trim(value, ".@"),
	}
	return slices.DeleteFunc(spellings, func(spelling string) bool { return spelling == value })
}

// firstAddress returns the first local part and the first domain in some tables. It invents what they lack.
func firstAddress(tables []SampleTable) copytable.Key {
	var found copytable.Key
	for row := range rowsInTurn(tables) {
		for _, value := range valuesOfRow(row) {
			parts := copytable.Split(value, "")
			if parts.User != "" && domainName.MatchString(parts.Domain) {
				return copytable.Key{User: parts.User, Domain: cmp.Or(found.Domain, parts.Domain)}
			}
			if found.Domain == "" && domainName.MatchString(value) {
				found.Domain = value
			}
		}
	}
	return copytable.Key{User: "postmaster", Domain: cmp.Or(found.Domain, inventedKeys()[0].Domain)}
}

// namesForRehearsal returns copytable.Report.Sample: the first addresses and domains in a sample.
func namesForRehearsal(sample []SampleTable) string {
	const maxNames = 8
	var names []string
	for row := range rowsInTurn(sample) {
		for _, value := range valuesOfRow(row) {
			isName := domainName.MatchString(value) || domainName.MatchString(copytable.Split(value, "").Domain)
			if isName && len(names) < maxNames && !slices.Contains(names, value) {
				names = append(names, value)
			}
		}
	}
	return strings.Join(names, " ")
}
