package people

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/ops/tables/textsearch"
)

// Search returns up to limit addresses for a name or for the start of an address, sorted. An address matches if each word of the text
// is in its local part, or in the note of its entry.
func (d *Directory) Search(text string, limit int) []string {
	name := parseName(text)
	if name.anchor == "" || strings.HasPrefix(text, "@") {
		return nil
	}
	found := map[string]bool{}
	for _, table := range slices.Concat(d.RecipientTables(), d.ListTables) {
		hasLists := slices.Contains(d.ListTables, table)
		for key, item := range d.Containing(table, name.anchor) {
			if len(found) >= limit {
				break
			}
			if name.mayMatch(key, item) && name.matches(string(key), item.Permanent.Note) {
				found[string(key)] = true
			}
			if hasLists {
				d.addRecipients(found, name, item.Permanent)
				d.addRecipients(found, name, item.Temporary)
			}
		}
	}
	addresses := slices.Sorted(maps.Keys(found))
	return addresses[:min(len(addresses), limit)]
}

// A name is a search text, prepared for comparing.
type name struct {
	words     [][]string // each with the ways in which an address may spell it
	anchor    string     // a part that all of those spellings contain
	hasDomain bool

	anchorMatcher *textsearch.Matcher
}

func parseName(text string) name {
	text = strings.ToLower(text)
	transcribe := strings.NewReplacer("ä", "ae", "ö", "oe", "ü", "ue", "ß", "ss", "å", "aa", "ø", "oe", "æ", "ae")
	parsed := name{hasDomain: strings.Contains(text, "@")}
	for _, word := range dict.Words(text) {
		parsed.words = append(parsed.words, []string{word, transcribe.Replace(word), strings.Map(withoutAccent, word)})
		for part := range strings.FieldsFuncSeq(word, func(r rune) bool { return r >= utf8.RuneSelf }) {
			if len(part) > len(parsed.anchor) {
				parsed.anchor = part
			}
		}
	}
	if parsed.anchor == "" && len(parsed.words) > 0 {
		parsed.anchor = parsed.words[0][0]
	}
	parsed.anchorMatcher = textsearch.New([]byte(parsed.anchor))
	return parsed
}

// mayMatch cheaply rules out the many keys that have the anchor only in their domain.
func (n name) mayMatch(key []byte, item dict.Item) bool {
	return n.hasDomain || item.Permanent.Note != "" || bytes.Contains(mailaddr.LocalPart(key), []byte(n.anchor))
}

func (n name) matches(address, note string) bool {
	if !isUserAddress(address) {
		return false
	}
	if !n.hasDomain {
		address = strings.TrimSuffix(address, mailaddr.Domain(address))
	}
	note = strings.ToLower(note)
	isFound := func(spelling string) bool {
		return strings.Contains(address, spelling) || strings.Contains(note, spelling)
	}
	return !slices.ContainsFunc(n.words, func(spellings []string) bool { return !slices.ContainsFunc(spellings, isFound) })
}

func (d *Directory) addRecipients(found map[string]bool, n name, list dict.Layer) {
	if list.Value == nil || !n.anchorMatcher.IsIn(list.Value) {
		return // Parsing the list would cost much more.
	}
	for _, recipient := range recipientsOf(list) {
		if n.matches(recipient, "") {
			found[d.withoutExtension(recipient)] = true
		}
	}
}

// withoutAccent returns the ASCII letter for a lower-case Latin one.
func withoutAccent(r rune) rune {
	const accented = "àáâãäåąçćčďèéêëęěìíîïıłñńňòóôõöøőřśšşťùúûüůűýźżž"
	const plain = "aaaaaaacccdeeeeeeiiiiilnnnooooooorssstuuuuuuyzzz"
	if position := slices.Index([]rune(accented), r); position >= 0 {
		return rune(plain[position])
	}
	return r
}
