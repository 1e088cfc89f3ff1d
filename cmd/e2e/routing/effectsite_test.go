package routing

import (
	"fmt"
	"math/rand/v2"
	"strings"

	"postraft/ops/route"
)

// effectMainCF adds the roles that act on addresses which an entry does not name. Its clients are strangers.
const effectMainCF = `
mynetworks = 127.0.0.0/8
smtpd_relay_restrictions = permit_mynetworks, reject_unauth_destination
smtpd_client_restrictions = check_client_access proxy:raft:clients
relocated_maps = proxy:raft:relocated
recipient_bcc_maps = proxy:raft:bcc
recipient_canonical_maps = proxy:raft:canonical
header_checks = proxy:raft:headers
service_throttle_time = 1s
transport_retry_time = 1s
proxy_read_maps = $virtual_alias_maps $relay_domains $relay_recipient_maps proxy:raft:transport proxy:raft:access $local_recipient_maps
  proxy:raft:clients $relocated_maps $recipient_bcc_maps $recipient_canonical_maps $header_checks
`

// A wish is a change together with what its author wants.
type wish struct {
	name string
	edit edit

	ends     string     // an address whose mail may stop arriving, or go elsewhere
	delivers string     // an address whose mail is to arrive
	blocks   route.Mail // is to be refused, unless it is the zero value
}

// resetSound replaces the tables with random ones that have no fault.
func (s *changingSite) resetSound(random *rand.Rand) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.random = random
	s.tables = map[string]map[string]string{"domains": {"relay.test": "OK", "maybe.test": "OK", "empty.test": "OK"}}
	for _, name := range strings.Fields("aliases recipients transport access clients relocated bcc canonical headers") {
		s.tables[name] = map[string]string{}
	}
	for _, domain := range mailboxDomains {
		for _, user := range userNames[:3] {
			s.tables["recipients"][user+"@"+domain] = "OK"
		}
	}
	s.tables["aliases"]["sales@relay.test"] = s.mailbox() + ", " + s.mailbox()
	s.tables["aliases"]["team@boxes.test"] = "sales@relay.test, friend@far.test"
	s.tables["bcc"][s.mailbox()] = s.mailbox()
	s.tables["canonical"]["old@relay.test"] = s.mailbox()
}

// mailbox returns an address that the table of recipients lists.
func (s *changingSite) mailbox() string {
	return s.existingKey("recipients", isAliasAddress)
}

// addresses returns one address for each entry that makes the site accept mail.
func (s *changingSite) addresses() []string {
	var addresses []string
	for _, table := range []string{"recipients", "aliases", "canonical"} {
		for key := range s.tables[table] {
			if strings.HasPrefix(key, "@") {
				key = "whoever" + key
			}
			addresses = append(addresses, key)
		}
	}
	return addresses
}

// wish returns a random change. Whether it is harmful depends on the site, and only real messages tell.
func (s *changingSite) wish() wish {
	mailbox := s.mailbox()
	alias := s.pick(aliasNames...) + "@" + s.pick(mailboxDomains...)
	domain := s.pick("relay.test", "maybe.test", "boxes.test", "empty.test")
	user := s.user()
	number := s.random.IntN(250)
	spammer := route.Mail{From: fmt.Sprintf("spam%d@sender.test", number)}
	client := fmt.Sprintf("203.0.113.%d", number+1)
	subject := fmt.Sprintf("/^Subject: offer %d/", number)

	wishes := []wish{
		{name: "add a user", edit: edit{"recipients", user, "OK"}},
		{name: "remove a user", edit: edit{"recipients", mailbox, ""}, ends: mailbox},
		{name: "write an alias", edit: edit{"aliases", alias, s.pick(mailbox, user)}, delivers: alias},
		{name: "remove an alias", edit: edit{"aliases", alias, ""}, ends: alias},
		{name: "forward", edit: edit{"aliases", mailbox, s.pick("friend@far.test", mailbox+", friend@far.test")}, ends: mailbox},
		{name: "alias in a typo domain", edit: edit{"aliases", "info@realy.test", mailbox}, delivers: "info@realy.test"},
		{name: "catch-all", edit: edit{"aliases", "@" + domain, "friend@far.test"}, delivers: "whoever@" + domain},
		{name: "remove a domain", edit: edit{"domains", domain, ""}},
		{name: "relocate", edit: edit{"relocated", mailbox, "elsewhere@far.test"}, ends: mailbox},
		{name: "error transport", edit: edit{"transport", mailbox, "error:5.1.1 gone"}, ends: mailbox},
		{name: "move a domain", edit: edit{"transport", domain, "smtp:[127.0.0.1]:2527"}},
		{name: "default transport", edit: edit{"transport", "*", "smtp:[127.0.0.1]:2526"}},
		{name: "next hop", edit: edit{"transport", mailbox, s.pick("smtp:[127.0.0.1]:2527", "smtp:[127.0.0.1]2527", "smtp:[127.0.0.1]:25")}},
		{name: "blind copy", edit: edit{"bcc", mailbox, s.pick(s.mailbox(), "nobody@relay.test")}},
		{name: "header rule", edit: edit{"headers", s.pick(subject, subject, "/^Subject:/", "/./"), s.pick("DISCARD", "REJECT")}},
		{name: "block a sender", edit: edit{"access", spammer.From, s.pick("REJECT", "550 5.7.1 No", "550")}, blocks: spammer},
		{
			name:   "block a client",
			edit:   edit{"clients", s.pick(client, client, "["+client+"]", client+"/32"), "REJECT"},
			blocks: route.Mail{Client: "unknown[" + client + "]"},
		},
	}
	return wishes[s.random.IntN(len(wishes))]
}
