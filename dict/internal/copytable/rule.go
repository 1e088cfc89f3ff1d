package copytable

import (
	"strings"

	"github.com/zeebo/xxh3"
)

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

	// HasASCIIDomains says that the server may refuse a domain outside ASCII, as it does in the base of an LDAP search.
	HasASCIIDomains bool `json:"ascii_domains,omitempty"`

	// HasSecretValues says that the copy stores only which keys have a value.
	HasSecretValues bool `json:"secret_values,omitempty"`

	// Doubt says why the words may not describe the query. If it is not empty, no template applies.
	Doubt string `json:"doubt,omitempty"`

	// CommonRows is a digest of the rows that can affect any key.
	CommonRows uint64 `json:"common_rows,omitempty,string"`
}

// A Probe is a key or a template to ask, with the state of the rows that can affect its answer.
type Probe struct {
	Key   string
	Stamp uint64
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

	digest, isAbsent := r.search(text, words, 0)
	if mayReplace && (isAbsent || HasMarker(text)) {
		return r.probeForAny(key)
	}
	return Probe{Key: text, Stamp: r.CommonRows + digest}
}

// probeForAny returns the template that has the form of a key, and none of its parts.
func (r *Rule) probeForAny(key Key) Probe {
	for marker, part := range key.parts {
		if *part != "" {
			*part = marker
		}
	}
	return Probe{Key: key.String(), Stamp: r.CommonRows}
}

// probeForParts replaces each part of a key that is absent from the rows, or that the query ignores.
func (r *Rule) probeForParts(key Key, words Index) Probe {
	if !r.PassesGate(key.Domain, words) {
		return r.probeForAny(key)
	}
	stamp := r.CommonRows
	for marker, part := range key.parts {
		if *part == "" || *part == marker {
			continue
		}
		isIgnored := r.IgnoresLocalPart
		if marker == AnyDomain {
			isIgnored = r.IgnoresDomain
		}
		digest, isAbsent := r.search(*part, words, 0)
		if isIgnored || isAbsent {
			*part = marker
		} else {
			stamp += digest
		}
	}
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
	_, isAbsent := r.search(domain, words, gateSalt)
	return !isAbsent
}

// isRegular reports whether a server must treat the key like any other with the same template. A collation may ignore case, white space or
// symbols. A query may split a key with several separators in another place than Split does.
func (r *Rule) isRegular(key Key) bool {
	isIrregular := func(c rune) bool {
		if isOutsideASCII(c) {
			return !hasKnownSpelling(c)
		}
		return c <= ' ' || c > '~' || 'A' <= c && c <= 'Z' || c == '\\' || c == '@' || strings.ContainsRune(r.Wildcards, c)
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
