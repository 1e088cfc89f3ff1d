// Package syntax validates the values of tables, in the way that the daemon which reads them does.
//
// A Validator sees one value and its grammar. It finds that "REJCET" is no action, or that "smtp:[mx" lacks a bracket. Whether a
// transport or an address exists is left to the caller.
//
// It is cheap enough for every write, and needs no Postfix. An audit knows main.cf and master.cf, and gives it more to go by.
package syntax

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"postraft/dict"
	"postraft/dict/base/spelling"
	"postraft/ops/api"
	"postraft/ops/postfix/catalog"
	"postraft/ops/postfix/role"
	"postraft/ops/route/conf"
)

// localDestination matches what aliases(5) allows besides addresses: a local name, a command, a file or an :include: list.
var localDestination = regexp.MustCompile(`^\\?[\pL\pN_.+-]+$|^"?([|/]|:include:)`)

// A Fault says what is wrong with a value.
type Fault struct {
	// Kind is empty for a mere doubt: Postfix may well use the value, as it does bob@example, but it looks like a typing error.
	Kind api.ProblemKind

	Why   string // completes the sentence "The value ..."
	Hint  string
	Cause string // the faulty part, if many entries are likely to share it
}

// A Validator knows what the reader of a table accepts. All fields are optional.
type Validator struct {
	Parameter string        // names the table in main.cf
	Classes   []string      // the names in smtpd_restriction_classes
	Service   *conf.Service // tells the version of Postfix

	// Daemon returns the command of a transport in master.cf, or "" if there is none. By default, transports have their usual names.
	Daemon func(transport string) string

	// IsTemplate is true for the result of a rule, in which $1 stands for any text.
	IsTemplate bool
}

// Faults returns the faults of a value. A list of recipients is passed one member at a time.
func (v Validator) Faults(grammar catalog.Grammar, value string) []Fault {
	switch grammar {
	case catalog.AddressList:
		return checkAddress(value)
	case catalog.OneAddress:
		return v.checkOneAddress(value)
	case catalog.LocalTargets:
		if !localDestination.MatchString(value) {
			return checkAddress(value)
		}
	case catalog.AccessAction:
		return v.checkAccessAction(value)
	case catalog.PostscreenAction:
		keyword, _ := dict.NextWord(value)
		return v.checkKeyword(keyword, postscreenActions, "postscreen_access_list in postconf(5)")
	case catalog.ContentAction:
		return v.checkContentAction(value, contentActions)
	case catalog.OutboundAction:
		return v.checkContentAction(value, outboundActions)
	case catalog.TransportNextHop, catalog.TransportOrDunno:
		if transport, hasOne := TransportIn(grammar, value); hasOne {
			return v.checkTransport(transport)
		}
	case catalog.NextHopOrDunno:
		return v.checkNextHop("smtp", value) // DUNNO has the form of a host.
	case catalog.TLSPolicy:
		return v.checkTLSPolicy(value)
	}
	return nil
}

func checkAddress(text string) []Fault {
	if role.IsAddress(text) {
		return nil
	}
	return []Fault{{Why: "is not an email address", Hint: "enter it as name@example.com"}}
}

func (v Validator) checkOneAddress(value string) []Fault {
	if !strings.ContainsAny(value, ", \t") {
		return checkAddress(value)
	}
	if count := len(dict.RecipientAddresses(value)); count > 1 {
		why := fmt.Sprintf("has %d addresses, but %s takes only one", count, v.reader())
		return []Fault{{Kind: api.InvalidValue, Why: why, Hint: "name one address, which can be a virtual alias for several"}}
	}
	return checkAddress(value)
}

// reader names whoever reads the table, for a message.
func (v Validator) reader() string {
	return cmp.Or(v.Parameter, "Postfix")
}

func (v Validator) isSubstituted(text string) bool {
	return v.IsTemplate && strings.Contains(text, "$")
}

// hintForWord suggests the valid word that was probably meant, or else refers to the manual.
func hintForWord(word string, valid []string, manual string) string {
	if closest := spelling.Closest(word, valid); closest != "" {
		return "did you mean " + closest + "?"
	}
	return "see " + manual
}
