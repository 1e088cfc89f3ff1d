package copytable

import (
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

// localForms yields the key, and the templates that cover it in its own domain, from the most specific to the most general.
func (k Key) localForms(yield func(Key) bool) {
	if !yield(k) {
		return
	}
	if k.Delimiter != "" && k.Extension != AnyExtension {
		k.Extension = AnyExtension
		if !yield(k) {
			return
		}
	}
	// An empty user stays empty. Without its extension, +4930@example.com is the catch-all, and not some user.
	if k.User != "" && k.User != AnyUser {
		k.User = AnyUser
		yield(k)
	}
}

// forms yields the key itself, and then the templates that cover it.
func (k Key) forms(yield func(Key) bool) {
	hasRealDomain := k.Domain != "" && k.Domain != AnyDomain
	for form := range k.localForms {
		if !yield(form) {
			return
		}
		form.Domain = AnyDomain
		if hasRealDomain && !yield(form) {
			return
		}
	}
}

// appendTo appends the result of String.
func (k Key) appendTo(dst []byte) []byte {
	for _, part := range [...]string{k.User, k.Delimiter, k.Extension, k.At, k.Domain} {
		dst = append(dst, part...)
	}
	return dst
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
