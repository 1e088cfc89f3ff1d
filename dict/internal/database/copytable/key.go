package copytable

import (
	"slices"
	"strings"

	"postraft/dict/mailaddr"
)

// The markers of templates.
const (
	AnyUser      = "{user}"
	AnyExtension = "{extension}"
	AnyDomain    = "{domain}"
)

// MaxKeyLen is the length of the longest key that can have an answer. It exceeds that of any valid address.
const MaxKeyLen = 320

// HasMarker reports whether a text may contain a marker.
func HasMarker(text string) bool {
	return strings.Contains(text, "{")
}

// A Key is a lookup key or a template, split as in User + Delimiter + Extension + At + Domain. Any part may be empty.
type Key struct {
	User      string
	Delimiter string
	Extension string
	At        string // "@", or empty in a bare name
	Domain    string
}

// Split splits a key at its last "@", and at the first of the delimiters before that.
func Split(text, delimiters string) Key {
	key := Key{User: text}
	if user, domain, hasAt := mailaddr.Cut(text); hasAt {
		key = Key{User: user, At: "@", Domain: domain}
	}
	if i := strings.IndexAny(key.User, delimiters); i >= 0 {
		key.Delimiter = key.User[i : i+1]
		key.Extension = key.User[i+1:]
		key.User = key.User[:i]
	}
	return key
}

// LocalPart returns the part before the "@".
func (k Key) LocalPart() string {
	return k.User + k.Delimiter + k.Extension
}

// localForms returns the local part and the templates that cover it, from the most specific to the most general.
func (k Key) localForms() []string {
	switch {
	case k.Delimiter != "" && k.User == "":
		// Without its extension, +4930@example.com is the catch-all, and not some user.
		return slices.Compact([]string{k.LocalPart(), k.Delimiter + AnyExtension})
	case k.Delimiter != "":
		extension := k.Delimiter + AnyExtension
		return slices.Compact([]string{k.LocalPart(), k.User + extension, AnyUser + extension})
	case k.User != "":
		return slices.Compact([]string{k.User, AnyUser})
	default:
		return []string{""}
	}
}

// Forms returns the key itself, and then the templates that cover it.
func (k Key) Forms() []string {
	var forms []string
	for _, local := range k.localForms() {
		forms = append(forms, local+k.At+k.Domain)
		if k.Domain != "" && k.Domain != AnyDomain {
			forms = append(forms, local+k.At+AnyDomain)
		}
	}
	return forms
}

// String is the inverse of Split.
func (k Key) String() string {
	return k.User + k.Delimiter + k.Extension + k.At + k.Domain
}

// hasPartOf reports whether the key has a real part where a template has a marker.
func (k Key) hasPartOf(template Key) bool {
	return template.User == AnyUser && k.User != AnyUser ||
		template.Extension == AnyExtension && k.Extension != AnyExtension ||
		template.Domain == AnyDomain && k.Domain != AnyDomain
}

// Fill replaces the markers in a text with the parts of the key.
func (k Key) Fill(text string) string {
	if !HasMarker(text) {
		return text
	}
	return strings.NewReplacer(AnyUser, k.User, AnyExtension, k.Extension, AnyDomain, k.Domain).Replace(text)
}
