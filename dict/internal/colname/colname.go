// Package colname recognizes the names that people and programs give to the columns of a list.
package colname

import (
	"regexp"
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
	Secondary      // names further addresses of the same mailbox, such as "proxyAddresses"
	Login          // looks like an address, but need not receive mail
	Group          // names the address of a group, whose members are in another column
	Note
	Expires
	Timestamp // names a date that is not an expiry, such as "created"
	Other     // is common in headers, but has no meaning for a table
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
		"memberemail", "memberemails", "memberaddress", "memberemailaddress", "memberprimarysmtpaddress", "mitglied", "mitglieder",
	},
	Address: {
		"address", "addresses", "email", "emails", "emailaddress", "primaryemail", "mail", "mailaddress", "mailbox",
		"recipient", "recipients", "sender", "domain", "domains", "domainname", "host", "hostname", "client", "ip", "ipaddress",
		"primarysmtpaddress", "smtpaddress", "primaryaddress", "primaryemailaddress", "windowsemailaddress", "network", "cidr", "subnet",
		"adresse", "emailadresse", "adresseemail", "courriel", "correo",
	},
	Secondary: {"emailaddresses", "emailalias", "emailaliases", "othermailbox"},
	Login:     {"userprincipalname", "upn"},
	Group:     {"group", "groupemail", "groupaddress", "groupemailaddress", "groupprimarysmtpaddress", "distributionlist", "verteiler"},
	Note:      {"note", "notes", "comment", "comments", "description", "remark", "remarks", "notiz", "kommentar", "bemerkung"},
	Expires: {
		"expires", "expiry", "expiration", "expiresat", "expireson", "expirydate", "expirationdate", "until", "validuntil", "validto",
		"enddate", "gültigbis", "ablaufdatum",
	},
	Timestamp: {"created", "createdat", "whencreated", "modified", "updatedat", "whenchanged", "lastmodified"},
	Other: {
		"id", "name", "displayname", "fullname", "firstname", "lastname", "username", "samaccountname", "identity",
		"department", "recipienttype", "recipienttypedetails", "active",
		"manager", "manageremail", "managedby", "owner", "owners", "recoveryemail", "alternateemailaddress", "homesecondaryemail",
		"worksecondaryemail",
	},
}

// punctuation is ignored in names, so that "E-Mail Address" equals "email_address".
const punctuation = " -_*:\"\u00a0"

// secondaryName matches the many names for the role Secondary.
var secondaryName = regexp.MustCompile(
	`^(secondary|additional|other|alternate|alternative|weitere|proxy|alias)(proxy|smtp|e?mail)*(address(es)?|adressen?|e?mails?)$`)

// suffix matches what follows the name in "Email [Required]", "Member 2" and "Member2". It leaves "mail2", which may be a host.
var suffix = regexp.MustCompile(`^(.+?)\s+[\[(].*[\])]$|^(.+?)[ ._#]+\d+$|^(\p{Lu}\D*)\d+$`)

// Stem returns a name in lower case, and without punctuation, a number or a remark in brackets.
func Stem(name string) string {
	return strings.Map(func(r rune) rune {
		if strings.ContainsRune(punctuation, r) {
			return -1
		}
		return r
	}, strings.ToLower(suffix.ReplaceAllString(name, "$1$2$3")))
}

// RoleOf returns the role of a column with the given name.
func RoleOf(name string) Role {
	stem := Stem(name)
	for role, known := range names {
		if slices.Contains(known, stem) {
			return role
		}
	}
	if secondaryName.MatchString(stem) {
		return Secondary
	}
	return Unknown
}

// likeEntry matches the names that are also plausible as keys or values, such as "owner" and "key_1".
var likeEntry = regexp.MustCompile(`^(owners?|manager|group|network|subnet|verteiler|\S+\d)$`)

// CountKnown returns the number of cells that are known names of columns, and so suggest that their row is a header.
func CountKnown(cells []string) int {
	count := 0
	for _, cell := range cells {
		if RoleOf(cell) != Unknown && !likeEntry.MatchString(cell) {
			count++
		}
	}
	return count
}
