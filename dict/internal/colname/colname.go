// Package colname recognizes the names that people and programs give to the columns of a list.
package colname

import (
	"slices"
	"strings"
)

// A Role is what the name of a column says about its content.
type Role int

const (
	Unknown   Role = iota
	Key            // "key"
	Value          // "value"
	LikeKey        // names what is looked up, such as "alias"
	LikeValue      // names a result, such as "target"
	Address        // names an address or a host, which is usually the key but may be the value
	Note
	Expires
	Other // is common in headers, but has no meaning for a table
)

// names has the names of each role, in lower case and without punctuation.
var names = map[Role][]string{
	Key:     {"key"},
	Value:   {"value"},
	LikeKey: {"alias", "aliases", "aliasaddress", "source", "from", "pattern", "oldaddress", "quelle"},
	LikeValue: {
		"target", "targets", "targetaddress", "destination", "destinations", "goto", "to", "forward", "forwards", "forwardto",
		"forwardsto", "forwarding", "forwardingaddress", "forwardingsmtpaddress", "newaddress", "maildrop", "member", "members",
		"action", "result", "transport", "nexthop", "relay", "relayhost", "ziel", "weiterleitung", "aktion", "wert",
	},
	Address: {
		"address", "addresses", "email", "emails", "emailaddress", "emailaddresses", "mail", "mailaddress", "mailbox",
		"recipient", "recipients", "sender", "domain", "domains", "domainname", "host", "hostname", "client", "ip", "ipaddress",
		"primarysmtpaddress", "smtpaddress", "proxyaddress", "proxyaddresses", "windowsemailaddress", "userprincipalname",
		"adresse", "emailadresse", "adresseemail", "courriel", "correo",
	},
	Note:    {"note", "notes", "comment", "comments", "description", "remark", "remarks", "notiz", "kommentar", "bemerkung"},
	Expires: {"expires", "expiry", "expiration", "expiresat", "until", "validuntil"},
	Other: {
		"id", "name", "displayname", "fullname", "firstname", "lastname", "username", "samaccountname", "identity",
		"department", "recipienttype", "recipienttypedetails", "active", "created", "modified",
	},
}

// punctuation is ignored in names, so that "E-Mail Address" equals "email_address".
const punctuation = " -_*:\"\u00a0"

// RoleOf returns the role of a column with the given name.
func RoleOf(name string) Role {
	name = strings.Map(func(r rune) rune {
		if strings.ContainsRune(punctuation, r) {
			return -1
		}
		return r
	}, strings.ToLower(name))

	for role, known := range names {
		if slices.Contains(known, name) {
			return role
		}
	}
	return Unknown
}

// CountKnown returns the number of cells that are known names of columns.
func CountKnown(cells []string) int {
	count := 0
	for _, cell := range cells {
		if RoleOf(cell) != Unknown {
			count++
		}
	}
	return count
}
