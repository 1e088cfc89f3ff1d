package copytable

import (
	"strings"
	"unicode"

	"github.com/zeebo/xxh3"
)

// This file maps a key to its probe: the key or template whose stored answer applies to it. A part of a key is absent if it has a word
// that no row has (words.go). The server cannot tell one absent part from another, so a marker takes its place:
//
//	key               the rows have       probe
//	ann@example.com   both words          ann@example.com
//	zoe@example.com   no "zoe"            {user}@example.com
//	ann@far.example   no "far.example"    ann@{domain}
//
// If the query compares only whole keys, an address is a single word, and the last two keys both have the probe {user}@{domain}.

// A Rule says which keys a query cannot tell apart. It is stored with the copy, so the JSON names must not change.
type Rule struct {
	// Separators are the characters of an address at which the query may join or split names, such as "@" for one that has %u.
	Separators string `json:"separators,omitempty"`

	Delimiters string `json:"delimiters,omitempty"` // the characters at which the query separates an extension from a local part
	Wildcards  string `json:"wildcards,omitempty"`  // the characters that make the server treat a key as a pattern

	IgnoresLocalPart bool `json:"ignores_local_part,omitempty"`
	IgnoresDomain    bool `json:"ignores_domain,omitempty"`

	// HasGate says that the query finds rows only for certain domains, whose words are marked. All keys in other domains are alike.
	HasGate bool `json:"gate,omitempty"`

	// HasAddresses says that the query compares a local part only together with a domain, and that the words include those pairs. A key
	// with any other pair is then treated like that of an unknown user (addresses.go).
	HasAddresses bool `json:"addresses,omitempty"`

	// HasASCIIKeys says that the query may garble the characters outside ASCII, so that no template applies to a key with one.
	HasASCIIKeys bool `json:"ascii_keys,omitempty"`

	// HasASCIIDomains says that the server may refuse a domain outside ASCII, as it does in the base of an LDAP search.
	HasASCIIDomains bool `json:"ascii_domains,omitempty"`

	// HasSecretValues says that the copy stores only which keys have a value.
	HasSecretValues bool `json:"secret_values,omitempty"`

	// Doubt says why the words may not describe the query. If it is not empty, no template applies.
	Doubt string `json:"doubt,omitempty"`

	// CommonRows is a digest of the rows that can affect any key.
	CommonRows uint64 `json:"common_rows,omitempty,string"`

	// ColumnTypes is a digest of the types and collations that the columns had when the answers were given. A stored copy may
	// lack it.
	ColumnTypes uint64 `json:"column_types,omitempty,string"`

	// Encoding is the default encoding of the Postfix whose lookups were imitated. It is empty if that Postfix has none, or if the
	// stored copy does not say.
	Encoding string `json:"encoding,omitempty"`

	// HasOnlyNamedData says that no key of the copy comes from a table or a column that its query does not name. A stored copy may lack
	// it, and its next update then removes such keys.
	HasOnlyNamedData bool `json:"only_named_data,omitempty"`

	// IsRefilling says that some probes have yet to be asked again since Encoding or ColumnTypes changed. Only the status uses it.
	IsRefilling bool `json:"refilling,omitempty"`
}

// A Probe is a key or a template to ask, with the state of the rows that can affect its answer.
type Probe struct {
	Key   string
	Stamp uint64 // the sum of Rule.CommonRows and the digests of its words
}

// Proof returns the hash which records that the probe was asked, and has got the encoded answer.
func (p Probe) Proof(answer string) uint64 {
	position := p.Position()
	hash := xxh3.HashStringSeed(answer, position^p.Stamp)

	// The bucket depends on the key alone. So a reader that asks the probes in the order of Position changes few buckets at a time.
	const bucketMask = (1<<bucketBits - 1) << (64 - bucketBits)
	return position&bucketMask | hash&^bucketMask
}

// Position spreads the probes evenly over all numbers.
func (p Probe) Position() uint64 {
	return xxh3.HashString(p.Key)
}

// SplitsAddresses reports whether the query may compare the local part and the domain with different cells.
func (r *Rule) SplitsAddresses() bool {
	return strings.Contains(r.Separators, "@")
}

// ProbeFor returns the probe that has the answer for a key or a template.
func (r *Rule) ProbeFor(text string, words Index) Probe {
	key := Split(text, r.Delimiters)
	mayReplace := r.Doubt == "" && r.isRegular(key)
	if mayReplace && r.SplitsAddresses() {
		return r.probeForParts(key, words)
	}

	digest, isPresent := r.findWords(text, words)
	if mayReplace && (!isPresent || HasMarker(text)) {
		return r.probeForAny(key)
	}
	return Probe{Key: text, Stamp: r.CommonRows + digest}
}

// probeForAny returns the template that has the form of a key, and none of its parts.
func (r *Rule) probeForAny(key Key) Probe {
	key.User = markerFor(key.User, AnyUser)
	key.Extension = markerFor(key.Extension, AnyExtension)
	key.Domain = markerFor(key.Domain, AnyDomain)
	return Probe{Key: key.String(), Stamp: r.CommonRows}
}

// markerFor leaves an empty part empty, because a query can tell @example.com from any address.
func markerFor(part, marker string) string {
	if part == "" {
		return ""
	}
	return marker
}

// probeForParts replaces each part of a key that the query ignores, or that is absent.
func (r *Rule) probeForParts(key Key, words Index) Probe {
	if !r.PassesGate(key.Domain, words) {
		return r.probeForAny(key)
	}
	if r.IgnoresLocalPart || r.lacksAddress(key, words) {
		key.User = markerFor(key.User, AnyUser)
		key.Extension = markerFor(key.Extension, AnyExtension)
	}
	if r.IgnoresDomain {
		key.Domain = markerFor(key.Domain, AnyDomain)
	}

	// A query can only compare an extension together with its user.
	if key.Extension != "" {
		if _, isPresent := r.findWords(key.LocalPart(), words); !isPresent {
			key.Extension = AnyExtension
		}
	}

	stamp := r.CommonRows
	keepIfPresent := func(part, marker string) string {
		digest, isPresent := r.findWords(part, words)
		if part == marker || !isPresent {
			return marker
		}
		stamp += digest
		return part
	}
	key.User = keepIfPresent(key.User, AnyUser)
	key.Extension = keepIfPresent(key.Extension, AnyExtension)
	key.Domain = keepIfPresent(key.Domain, AnyDomain)
	return Probe{Key: key.String(), Stamp: stamp}
}

// PassesGate reports whether the query may find rows for a domain.
func (r *Rule) PassesGate(domain string, words Index) bool {
	if !r.HasGate {
		return true
	}
	if domain == "" || domain == AnyDomain {
		return false
	}
	return r.isInGate(domain, words)
}

// isRegular reports whether a server must treat the key like any other with the same template. A collation may ignore case, white space or
// symbols. A query may split a key with several separators in another place than Split does.
func (r *Rule) isRegular(key Key) bool {
	isIrregular := func(c rune) bool {
		if isOutsideASCII(c) {
			return r.HasASCIIKeys || !hasKnownSpelling(c)
		}
		isSpecial := c == '\\' || c == '@' || strings.ContainsRune(r.Wildcards, c)
		return isSpecial || c == ' ' || unicode.IsControl(c) || unicode.IsUpper(c)
	}
	if strings.ContainsFunc(key.LocalPart(), isIrregular) || strings.ContainsFunc(key.Domain, isIrregular) {
		return false
	}
	if r.HasASCIIDomains && strings.ContainsFunc(key.Domain, isOutsideASCII) {
		return false
	}
	if key.Delimiter == "" {
		return true
	}
	otherDelimiters := strings.ReplaceAll(r.Delimiters, key.Delimiter, "")
	return !strings.ContainsAny(key.Extension, otherDelimiters)
}
