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
//	hosts, local users, headers  none                  none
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
	"slices"

	"postraft/ops/internal/postfix"
	"postraft/ops/internal/role"
)

// A use is a way in which Postfix reads a table, as far as it matters for tenants.
type use int

const (
	unknownUse      use = iota
	addressMap          // looked up by address, and by the bare name of a local user
	mailboxMap          // an addressMap whose values are paths
	domainList          // looked up by domain; the values are ignored
	recipientAccess     // access(5) by recipient
	senderAccess        // access(5) by sender or login, whose result applies to the recipients of all domains
	transportMap        // transport(5)
	operatorOnly        // the keys are no addresses, or the values grant privileges
)

// usePatterns classifies the places in main.cf that name a table. A pattern is matched against the parameter, a space, and the
// keyword before the table. The first match wins.
var usePatterns = []struct {
	pattern *regexp.Regexp
	use     use
}{
	{regexp.MustCompile(` check_recipient_access$`), recipientAccess},
	{regexp.MustCompile(` check_(sender|sasl)_access$`), senderAccess},
	{regexp.MustCompile(` check_\w+_access$`), operatorOnly},
	{regexp.MustCompile(`^smtpd_(recipient|relay)_restrictions `), recipientAccess},
	{regexp.MustCompile(`^smtpd_sender_restrictions `), senderAccess},
	{regexp.MustCompile(`^(smtpd_\w+_restrictions|postscreen_\w+|\w+_checks|\w*networks|\w*authorized_\w+|\w+_map) `), operatorOnly},
	{regexp.MustCompile(`^(alias_maps|alias_database|(mailbox|fallback)_\w+_maps|virtual_[ug]id_maps) `), operatorOnly},
	{regexp.MustCompile(`^(\w+_sasl_password_maps|smtpd_milter_maps|relay_clientcerts|tls_server_sni_maps) `), operatorOnly},
	{regexp.MustCompile(`^\w*transport_maps `), transportMap},
	{regexp.MustCompile(`^virtual_mailbox_maps `), mailboxMap},
	{regexp.MustCompile(`^\w*(virtual|alias|canonical|generic|bcc|recipient|relocated|login|relayhost)_maps `), addressMap},
	{regexp.MustCompile(`^(\w+_domains|mydestination) `), domainList},
}

// Rules say what a tenant may write to one table.
type Rules struct {
	uses []use // not empty
}

// Configured returns the rules for a table that main.cf names in the given places. ok is false if none of them says what the table
// is for.
func Configured(places []postfix.Use) (rules Rules, ok bool) {
	for _, place := range places {
		found := classify(place)
		if found != unknownUse && !slices.Contains(rules.uses, found) {
			rules.uses = append(rules.uses, found)
		}
	}
	return rules, len(rules.uses) > 0
}

func classify(place postfix.Use) use {
	for _, candidate := range usePatterns {
		if candidate.pattern.MatchString(place.Parameter + " " + place.Keyword) {
			return candidate.use
		}
	}
	return unknownUse
}

// Guessed returns the rules for a table whose role is only known from its entries. A guess can add restrictions to those of an
// unknown table, but never lifts one.
func Guessed(guess role.Role) Rules {
	if guess.HoldsRecipientLists() {
		return Rules{uses: []use{unknownUse, addressMap}}
	}
	return Rules{uses: []use{unknownUse}}
}

var (
	errOperatorOnly = errors.New("the keys of this table are not the addresses of a domain, or its values grant privileges")
	errBareKey      = errors.New("a key without @ is also the name of a local user in this table; for a whole domain, use @DOMAIN")
)

// anyAddress matches a value that may contain an address, also in the forms user%domain and domain!user.
var anyAddress = regexp.MustCompile(`[@%!].*[\pL\pN]`)

// Check returns why a tenant may not change an entry, or nil if it may. The key must be in one of the tenant's domains. A nil old
// value means that the entry does not exist, and a nil value deletes it.
func (r Rules) Check(key, old, value []byte) error {
	for _, use := range r.uses {
		if err := checkKey(use, key, old, value); err != nil {
			return err
		}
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
	return nil
}

func checkKey(use use, key, old, value []byte) error {
	isBare := !bytes.ContainsRune(key, '@')
	switch {
	case use == operatorOnly:
		return errOperatorOnly
	case isBare && (use == addressMap || use == mailboxMap):
		return errBareKey
	case isBare && use == unknownUse && (anyAddress.Match(old) || anyAddress.Match(value)):
		return errBareKey
	default:
		return nil
	}
}

func checkValue(use use, key, value string) error {
	switch use {
	case recipientAccess:
		return checkAction(value, true)
	case senderAccess:
		return checkAction(value, false)
	case transportMap:
		return checkTransport(value)
	case mailboxMap:
		return checkMailbox(key, value)
	case unknownUse:
		return checkUnknownValue(value)
	default:
		return nil
	}
}
