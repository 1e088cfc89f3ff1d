// Package tenant decides what the owner of a domain may write to a table that it shares with other domains.
//
// Owning a key is not enough. Postfix applies some actions to all recipients of a message, runs commands and writes files that a
// value names, and reads a key without @ as a user name in some tables. So the rules depend on what Postfix uses a table for:
//
//	use                          keys                  values
//	aliases and other addresses  with @                any addresses
//	recipient access             all                   OK, DUNNO, REJECT, DEFER, INFO, WARN, 4xx and 5xx
//	sender access                all                   the same without OK
//	transport                    all                   smtp, relay, lmtp, error, retry and discard, without UNIX sockets
//	virtual mailboxes            with @                OK, or a path below the directory of the key's domain
//	lists of domains             all                   any
//	any other use                none                  none
//
// No use allows an action for the whole message, a command, a file, an include or a control character. If a table has several
// uses, an entry must suit all of them.
//
// Errors are logged, so they never quote a key or a value.
package tenant

import (
	"bytes"
	"errors"
	"regexp"

	"postraft/ops/postfix/catalog"
)

// Rules say what a tenant may write to one table.
type Rules struct {
	uses []catalog.Entry

	// isUnused says that no relay names the table. Each entry is then also judged by the use that it suggests itself.
	isUnused bool
}

// Configured returns the rules for a table with the given uses. ok is false if there are none.
func Configured(uses []catalog.Use) (rules Rules, ok bool) {
	for _, use := range uses {
		rules.uses = append(rules.uses, catalog.Of(use))
	}
	return rules, len(uses) > 0
}

// Guessed returns the rules for a table whose use is only known from its entries. A guess can add restrictions to those of an
// unused table, but never lifts one.
func Guessed(guess catalog.Entry) Rules {
	rules := Rules{isUnused: true}
	if guess.HoldsRecipientLists() {
		rules.uses = []catalog.Entry{catalog.Named("virtual_alias_maps")}
	}
	return rules
}

var (
	errOperatorOnly = errors.New("a relay uses this table for something that only an operator may decide")
	errBareKey      = errors.New("a key without @ is also the name of a local user in this table; for a whole domain, use @DOMAIN")
)

// anyAddress matches a value that may contain an address, also in the forms user%domain and domain!user.
var anyAddress = regexp.MustCompile(`[@%!].*[\pL\pN]`)

// Check returns why a tenant may not change an entry, or nil if it may. The key must be in one of the tenant's domains. A nil old
// value means that the entry does not exist, and a nil value deletes it.
func (r Rules) Check(key, old, value []byte) error {
	if err := r.checkKey(key, old, value); err != nil {
		return err
	}
	if value == nil {
		return nil
	}

	text := string(value)
	if err := checkAnyValue(text); err != nil {
		return err
	}
	for _, use := range r.uses {
		if err := checkValue(use, string(key), text); err != nil {
			return err
		}
	}
	if r.isUnused {
		return checkUnknownValue(text)
	}
	return nil
}

func (r Rules) checkKey(key, old, value []byte) error {
	isBare := !bytes.ContainsRune(key, '@')
	for _, use := range r.uses {
		if use.Tenant == catalog.NoRights {
			return errOperatorOnly
		}
		if isBare && use.Keys == catalog.AddressKeys {
			return errBareKey
		}
	}
	if isBare && r.isUnused && (anyAddress.Match(old) || anyAddress.Match(value)) {
		return errBareKey
	}
	return nil
}

func checkValue(use catalog.Entry, key, value string) error {
	switch use.Values {
	case catalog.AccessAction:
		return checkAction(value, use.Tenant)
	case catalog.TransportNextHop, catalog.TransportOrDunno:
		return checkTransport(value)
	case catalog.MailboxPath:
		return checkMailbox(key, value)
	default:
		return nil
	}
}
