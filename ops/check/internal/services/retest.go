package services

// Testing the SMTP services takes many traces, and most changes, such as a new alias or a blocked sender, cannot alter the result. This
// file decides from the changed entries which tests a review has to repeat. For example, "example.com OK" in a table of senders needs the
// test for an open relay, because anybody can forge that sender, whereas "192.0.2.1 REJECT" in a table of clients needs none.

import (
	"net/netip"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/check/internal/model"
	"postraft/ops/postfix/catalog"
)

// retests says which tests a change may have affected.
type retests struct {
	relaying bool // a stranger may now be able to send to the outside
	suffixes bool // relay_domains may have gained a public suffix, such as com
	flow     bool // ordinary mail may now be refused

	permits []model.Entry // the first written access entries that may permit a stranger; the relay test tries their keys
}

// MayAffectFlow reports whether a change noted so far could stop ordinary mail.
func (c *Checker) MayAffectFlow() bool {
	return c.retest.flow
}

// NoteKey records the tests that a changed entry with a fixed key needs. The value of a deleted entry is empty.
func (c *Checker) NoteKey(e model.Entry, uses model.Uses) {
	if uses.HasParameter(model.RelayDomains) && slices.Contains(publicSuffixes, strings.TrimPrefix(e.Key, ".")) {
		c.retest.suffixes = true
	}
	// The default route decides where all mail for the outside goes.
	if e.Key == "*" && uses.HasRole(catalog.Transport) {
		c.retest.relaying = true
		c.retest.flow = true
	}
	for _, use := range uses {
		if use.Role == catalog.Access {
			c.noteAccessKey(e, use)
		}
	}
}

func (c *Checker) noteAccessKey(e model.Entry, use model.Use) {
	if isNullSenderKey(e.Key, use) {
		c.retest.flow = true // The entry may refuse all bounces.
	}
	// A stranger cannot choose its IP address, and a refusal opens nothing.
	if !canBeForged(e.Key, use) || model.IsRefusal(e.Value) {
		return
	}
	c.retest.relaying = true
	if model.MayPermit(e.Value) && len(c.retest.permits) < maxDisguises {
		c.retest.permits = append(c.retest.permits, e)
	}
}

// NoteNetwork records the tests that one written or deleted network of a cidr table needs.
func (c *Checker) NoteNetwork(key string) {
	// A relay counts as open only if it admits two clients that are far apart, such as 23.45.67.89 and 98.76.54.32. A network with a
	// longer prefix than this cannot contain both.
	const longestPrefix = 8
	network, err := netip.ParsePrefix(model.WithoutBrackets(key))
	if err == nil && network.Bits() <= longestPrefix {
		c.retest.relaying = true
	}
}

// NoteRules records the tests that a new text of a pattern table needs. A rule can match anything, so only the table's role limits them.
func (c *Checker) NoteRules(table string) {
	uses := c.Uses[table]
	if uses.HasRole(catalog.Content) {
		return // The tests send no headers and no body.
	}
	c.retest.relaying = true
	if uses.HasParameter(model.RelayDomains) {
		c.retest.suffixes = true
	}
	// A cidr table only tells some clients from others, unless it defines the trusted networks.
	if c.After(table).Type != dict.TypeCIDR || uses.HasRole(catalog.Networks) {
		c.retest.flow = true
	}
}

// isNullSenderKey reports whether a key of an access table stands for the sender of bounces.
func isNullSenderKey(key string, u model.Use) bool {
	return u.Keys == catalog.SenderKeys && strings.EqualFold(key, u.Service.Value("smtpd_null_access_lookup_key"))
}
