package aliases

import (
	"bytes"
	"encoding/binary"
	"iter"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/fsm"
)

const (
	// maxNeedles is the number of local parts and domains up to which a scan skips the blocks that contain none of them.
	maxNeedles = 6

	// caseBit distinguishes the lower case of an ASCII letter from its upper case.
	caseBit = 0x20
)

// A byteClass says what a byte means in a list of members.
type byteClass uint8

const (
	ordinaryByte  byteClass = iota
	endsUser                // "@", or a recipient_delimiter
	endsMember              // white space and the punctuation around an address
	needsScrutiny           // a quote, a backslash, or a part of a non-ASCII character
)

// wanted describes the members that one scan of the aliases looks for. It may take more for wanted than are, but never fewer.
//
// A million aliases pass three filters, each slower and more exact than the one before: likelyEntries, mayBeNamedIn and includes.
type wanted struct {
	count      int // of the seeds
	everything bool

	users       map[string][]string // the domains, by local part without extension; "" stands for any domain
	userDomains map[string]bool     // the domains in users
	userHashes  *[1 << 16]bool      // nil while there are no users
	domains     map[string]bool     // that are wanted as a whole, with their subdomains

	origin     string // see screen.origin
	delimiters string
	classes    [256]byteClass
	folded     []byte // a buffer
}

func newWanted(s *screen) *wanted {
	w := &wanted{
		users:       map[string][]string{},
		userDomains: map[string]bool{},
		domains:     map[string]bool{},
		origin:      strings.TrimPrefix(s.origin, "@"),
		delimiters:  s.delimiters,
	}
	for class, members := range map[byteClass]string{endsUser: "@" + s.delimiters, endsMember: dict.Blanks + ",;:<>()", needsScrutiny: `"\`} {
		for i := range len(members) {
			w.classes[members[i]] = max(w.classes[members[i]], class)
		}
	}
	for b := utf8.RuneSelf; b < len(w.classes); b++ {
		w.classes[b] = needsScrutiny
	}
	return w
}

func (w *wanted) addUser(user, domain string) {
	w.users[user] = append(w.users[user], domain)
	w.userDomains[domain] = true
	if w.userHashes == nil {
		w.userHashes = new([1 << 16]bool)
	}
	var hash uint16
	for i := range len(user) {
		hash = nextHash(hash, user[i])
	}
	w.userHashes[hash] = true
}

func nextHash(hash uint16, b byte) uint16 {
	return hash*31 + uint16(b|caseBit)
}

func (w *wanted) addDomain(domain string) {
	w.domains[domain] = true
}

// hasDomain reports whether a domain or one of its parents is wanted as a whole.
func (w *wanted) hasDomain(domain []byte) bool {
	for len(domain) > 0 && len(w.domains) > 0 {
		if w.domains[string(domain)] {
			return true
		}
		_, domain, _ = bytes.Cut(domain, []byte("."))
	}
	return false
}

// wantsBareMembers reports whether every member without a domain may belong to a wanted domain.
func (w *wanted) wantsBareMembers() bool {
	return len(w.domains) > 0 && (w.origin == "" || w.hasDomain([]byte(w.origin)))
}

// likelyEntries yields at least those entries of a table whose values contain a wanted local part or domain.
func (w *wanted) likelyEntries(table *fsm.Table) iter.Seq2[[]byte, []byte] {
	if w.everything || w.wantsBareMembers() || len(w.users)+len(w.domains) > maxNeedles || table.Len() <= smallSite {
		return table.After(nil)
	}
	var needles [][]byte
	for _, text := range slices.AppendSeq(slices.Collect(maps.Keys(w.users)), maps.Keys(w.domains)) {
		if !dict.IsASCII([]byte(text)) {
			return table.After(nil)
		}
		needles = append(needles, foldRoughly(nil, []byte(text)))
	}

	var folded []byte
	return table.Search(nil, func(_, _, rest []byte) bool {
		folded = foldRoughly(folded[:0], rest)
		return slices.ContainsFunc(needles, func(needle []byte) bool { return bytes.Contains(folded, needle) })
	})
}

// foldRoughly appends text with the case bit set in every byte. Texts that differ only in the case of ASCII letters become
// equal, as do a few others. That suffices for a filter, and takes one step for eight bytes.
func foldRoughly(dst, text []byte) []byte {
	const caseBits = caseBit * 0x0101010101010101
	for len(text) >= 8 {
		dst = binary.LittleEndian.AppendUint64(dst, binary.LittleEndian.Uint64(text)|caseBits)
		text = text[8:]
	}
	for _, b := range text {
		dst = append(dst, b|caseBit)
	}
	return dst
}

// isNamedIn reports whether a list of members may include a wanted address.
func (w *wanted) isNamedIn(members []byte) bool {
	if w.everything {
		return true
	}
	if len(w.domains) == 0 && !w.mayBeNamedIn(members) {
		return false
	}

	w.folded = dict.AppendFold(w.folded[:0], members)
	start := 0
	for i := 0; i <= len(w.folded); i++ {
		if i < len(w.folded) && w.classes[w.folded[i]] != endsMember {
			continue
		}
		if i > start && w.includes(w.folded[start:i]) {
			return true
		}
		start = i + 1
	}
	return false
}

// mayBeNamedIn reports whether a list has a local part with the hash of a wanted one, or anything unusual.
func (w *wanted) mayBeNamedIn(members []byte) bool {
	var hash uint16
	length := 0 // of the current local part; negative in the rest of a member
	for _, b := range members {
		class := w.classes[b]
		switch {
		case class == ordinaryByte && length >= 0:
			hash = nextHash(hash, b)
			length++
		case class == ordinaryByte:
		case class == needsScrutiny, class == endsUser && length == 0, length > 0 && w.userHashes[hash]:
			return true
		case class == endsUser:
			length = -1
		default:
			hash = 0
			length = 0
		}
	}
	return length > 0 && w.userHashes[hash]
}

// includes reports whether a member in lower case is wanted, or may be once Postfix has completed it.
func (w *wanted) includes(member []byte) bool {
	user, domain, hasAt := mailaddr.Cut(member)
	domain = bytes.TrimSuffix(domain, []byte("."))
	if w.hasDomain(domain) || (!hasAt && w.wantsBareMembers()) {
		return true
	}
	if len(user) == 0 {
		return w.userDomains[string(domain)] || w.userDomains[""] // @domain keeps the local part, which could be any.
	}

	user = bytes.Trim(user, `"\`)
	extension := bytes.IndexAny(user, w.delimiters)
	if extension > 0 {
		user = user[:extension]
	}
	return slices.ContainsFunc(w.users[string(user)], func(wantedDomain string) bool {
		return wantedDomain == "" || !hasAt || wantedDomain == string(domain)
	})
}
