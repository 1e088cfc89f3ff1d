package routing

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"postraft/ops/route"
)

// randomSettings lists parameters with their possible values. The first value is the usual one.
var randomSettings = []string{
	"recipient_delimiter=+|+-|-|",
	"myorigin=$myhostname|alias.test|far.test",
	"append_dot_mydomain=no|yes",
	"compatibility_level=3.6|2",
	"propagate_unmatched_extensions=canonical,virtual|virtual,alias,generic|canonical,forward,include|",
	"owner_request_special=yes|no",
	"parent_domain_matches_subdomains=relay_domains,smtpd_access_maps|transport_maps|",
	"allow_min_user=no|yes",
	"soft_bounce=no|no|no|yes",
	"enable_original_recipient=yes|yes|no",

	"virtual_alias_recursion_limit=30|2|3",
	"virtual_alias_expansion_limit=40|3|5",
	"virtual_alias_address_length_limit=99|19",
	"always_bcc=||info@box.test",
	"masquerade_domains=relay.test box.test|!sub.relay.test relay.test",
	"masquerade_exceptions=|ann",
	"masquerade_classes=envelope_sender|envelope_recipient",
	"canonical_classes=envelope_sender,envelope_recipient|header_sender",

	"show_user_unknown_table_name=yes|no",
	"unknown_relay_recipient_reject_code=550|450",
	"unknown_virtual_alias_reject_code=550|553",
	"access_map_reject_code=554|550",
	"smtpd_delay_reject=yes|no",
	"smtpd_reject_unlisted_recipient=yes|yes|no",
	"smtpd_reject_unlisted_sender=no|no|yes",
	`smtpd_reject_footer=|\c; ask $server_name`,
	"smtpd_relay_restrictions=permit_mynetworks reject_unauth_destination|" +
		"permit_mynetworks permit_sasl_authenticated defer_unauth_destination",
	"mynetworks=127.0.0.0/8 10.1.0.0/24 192.0.2.0/24 [2001:db8::]/32|127.0.0.1 !10.1.0.7 10.0.0.0/8 192.0.2.1|127.0.0.1 a.good.test",

	"virtual_alias_domains=alias.test|$virtual_alias_maps",
	"virtual_mailbox_domains=box.test bücher.test|inline:{box.test=1}",
	"local_transport=local:$myhostname|local|t1|error:no local mail",
	"virtual_transport=lmtp:inet:store.test:24|virtual|virtual|t2:store",
	"relay_transport=relay|t3:[inside]",
	"default_transport=smtp|t1|t2:out",
	"relayhost=|[smart.test]",

	"luser_relay=|$user@box.test|ann${extension?+$extension}",
	"fallback_transport=||t2:fallback",
	"mailbox_transport=||lmtp:inet:store.test:24",
}

// faults lists mistakes in main.cf. Some stop a daemon, and some only the messages that reach them.
var faults = []string{
	"smtpd_helo_required=true",
	"message_size_limit=104857600",
	"smtpd_restriction_classes=check_vip_access undefined_class",
	"smtpd_helo_restrictions=check_helo_access proxy:raft:missing",
	"smtpd_etrn_restrictions=check_client_access proxy:raft:unapproved",
	"inet_interfaces=loopback-only",
	"master_service_disable=inet",
	"smtpd_data_restrictions=reject_unauth_pipeline",
	"recipient_canonical_maps=hash:{dir}/missing",
	"relay_recipient_maps=raft:recipients",
	"relocated_maps={dir}/relocated",
	"header_checks=regexp:{dir}/missing",
	"hopcount_limit=many",
	"alias_maps=proxy:raft:ready",
	"smtp_generic_maps=proxy:raft:unapproved",
	"smtp_helo_timeout=5 min",
	"virtual_uid_maps=static:1",
	"cleanup_service_name=missing",
	"strict_8bitmime=off",
	"transport_maps=proxy:raft:missing",
	"sender_bcc_maps=nosuchtype:x",
	"mynetworks=127.0.0.0/8 203.0.113.1/24",
}

// randomTransports are the transports that a random site has besides the stock ones. The first three log their next hop.
const randomTransports = `
t1 unix - - n - 1 discard
t2 unix - - n - 1 discard
t3 unix - - n - 1 discard
scan unix - - n - - smtp -o smtp_generic_maps=
`

// A randomSite makes a configuration, tables and messages. They share a few users and domains, so that lookups often find
// something.
type randomSite struct {
	*rand.Rand
	lab      *lab
	settings map[string]string
	prefix   string   // of the names of its tables
	tables   []string // their names and texts, for the report of a difference
	shared   []string // the results of anyTable so far
}

// newBareSite returns a site that has no tables yet.
func newBareSite(l *lab, seed uint64, number int, settings map[string]string) *randomSite {
	return &randomSite{Rand: rand.New(rand.NewPCG(seed, uint64(number))), lab: l, settings: settings, prefix: fmt.Sprintf("s%d.", number)}
}

// newRandomSite configures the lab. The number of the site decides its structure, so that even a few sites cover them all.
func newRandomSite(l *lab, seed uint64, number int) *randomSite {
	s := newBareSite(l, seed, number, map[string]string{"proxy_read_maps": "proxy:unix:passwd.byname proxy:raft:missing"})
	for _, line := range randomSettings {
		name, choices, _ := strings.Cut(line, "=")
		usual, others, _ := strings.Cut(choices, "|")
		s.settings[name] = s.seldom(3, others, usual)
	}
	s.addAddressTables()
	s.addRestrictions()
	masterCF := randomTransports + s.addListeners(number)
	if number%3 == 2 {
		name, value, _ := strings.Cut(faults[(int(seed)*14+number/3)%len(faults)], "=")
		s.settings[name] = value
	}
	s.configureLab(masterCF)
	return s
}

func (s *randomSite) configureLab(masterCF string) {
	var mainCF strings.Builder
	for _, name := range slices.Sorted(maps.Keys(s.settings)) {
		mainCF.WriteString(name + " = " + s.settings[name] + "\n")
	}
	s.lab.configure(mainCF.String(), masterCF)
}

// addAddressTables makes the tables that rewrite, validate and route addresses.
func (s *randomSite) addAddressTables() {
	set := s.settings
	set["mydestination"] = s.seldom(3, "Local.test|"+s.store("file", "# ours\nlocal.test, mx\n"), "local.test $myhostname")
	relayDomains := "!sub.relay.test relay.test|.relay.test|" + s.store("raft-hash", "relay.test x\n.box.test x\n")
	set["relay_domains"] = s.seldom(3, relayDomains, "relay.test")

	fixed := s.store("raft-hash", "alias.test anything\nteam@alias.test team@alias.test, ann@box.test\n")
	aliases := s.table(25, s.addressKey, s.members)
	more := s.table(8, s.address, s.target)
	set["virtual_alias_maps"] = aliases + " " + s.seldom(3, "unionmap:{"+more+","+fixed+"}|pipemap:{"+more+","+aliases+"}", fixed)
	if s.IntN(3) == 0 {
		set["virtual_alias_maps"] += " " + s.store("raft-regexp", "/^(d.*)@alias/ $1@relay.test\n")
	}

	set["canonical_maps"] = s.maybeTable(2, 8, s.addressKey, s.members)
	set["recipient_canonical_maps"] = s.maybeTable(3, 5, s.addressKey, s.target)
	set["sender_canonical_maps"] = s.maybeTable(4, 8, func() string { return s.seldom(8, `""`, s.addressKey()) }, s.address)
	set["recipient_bcc_maps"] = s.maybeTable(3, 5, s.addressKey, s.address)
	set["sender_bcc_maps"] = s.maybeTable(4, 5, s.addressKey, s.address)
	set["relocated_maps"] = s.maybeTable(2, 3, s.addressKey, s.address)
	set["smtp_generic_maps"] = s.maybeTable(2, 12, s.addressKey, s.address)

	set["alias_maps"] = s.localAliases()
	set["local_recipient_maps"] = s.seldom(4, "|$alias_maps "+s.table(8, s.user, s.oneOf("x")), "proxy:unix:passwd.byname $alias_maps")
	set["virtual_mailbox_maps"] = s.tableOfKind(s.pick("texthash|proxy:texthash|raft-hash"), 50, s.addressKey, s.oneOf("box/"))
	set["virtual_uid_maps"] = "static:65534"
	set["virtual_gid_maps"] = "static:65534"
	set["relay_recipient_maps"] = s.seldom(4, "", s.table(50, s.addressKey, s.oneOf("x")))

	set["sender_dependent_relayhost_maps"] = s.maybeTable(3, 10, s.addressKey, s.oneOf("[own.test]|DUNNO"))
	set["sender_dependent_default_transport_maps"] = s.maybeTable(3, 10, s.addressKey, s.oneOf("t3|t2:own|dunno"))
	const transports = "t1|t2:|t3:[hop]:26|t1:hop|:|smtp:[hop.test]|local:|nosuch:|discard:|error:|error:5.1.2 closed|retry:4.4.1 soon"
	set["transport_maps"] = s.table(8, s.domainKey, s.oneOf(transports))
	if s.IntN(3) == 0 {
		set["transport_maps"] = s.store("raft-regexp", "/^(eve)@/ t2:$1\n") + " " + set["transport_maps"]
	}
}

// restrictions returns a list with some of the choices.
func (s *randomSite) restrictions(choices string) string {
	var list strings.Builder
	for range s.IntN(3) {
		list.WriteString(s.seldom(10, "warn_if_reject ", "") + s.pick(choices) + ", ")
	}
	return list.String()
}

// addRestrictions makes the restriction lists and their tables.
func (s *randomSite) addRestrictions() {
	recipients := s.table(10, s.domainKey, s.action)
	senders := s.table(6, s.domainKey, s.action)
	clients := s.table(2, s.oneOf("192.0.2.1|10.1|203.0.113.9|good.test|.good.test"), s.action)
	if s.IntN(3) == 0 {
		clients = s.store("raft-cidr", "192.0.2.0/24 "+s.action()+"\n")
	}
	policy := fmt.Sprintf("check_policy_service inet:127.0.0.1:%d", policyPort)
	anywhere := "|permit_mynetworks|permit_sasl_authenticated|" + policy + "|check_recipient_access " + recipients +
		"|check_sender_access " + senders + "|check_client_access " + clients

	set := s.settings
	set["smtpd_restriction_classes"] = "check_vip_access"
	set["check_vip_access"] = "reject_unlisted_recipient " + s.pick("defer|defer_if_permit|permit")
	set["smtpd_sender_login_maps"] = "inline:{@box.test=ann,bob=bob}"
	set["smtpd_client_restrictions"] = s.restrictions("reject_rbl_client dnsbl.test|reject_unknown_client_hostname|" +
		"permit_inet_interfaces|check_reverse_client_hostname_access inline:{good.test=REJECT}|" + clients + anywhere)
	set["smtpd_helo_restrictions"] = s.restrictions("reject_invalid_helo_hostname|reject_non_fqdn_helo_hostname|" +
		"inline:{bad.test=REJECT}|check_sasl_access inline:{bob=DEFER}")
	set["smtpd_sender_restrictions"] = s.restrictions(senders+"|reject_non_fqdn_sender|reject_unlisted_sender"+anywhere) +
		s.pick("|reject_sender_login_mismatch|reject_known_sender_login_mismatch|reject_authenticated_sender_login_mismatch")
	set["smtpd_recipient_restrictions"] = s.restrictions("reject_non_fqdn_recipient|reject_unlisted_recipient"+anywhere) +
		s.seldom(8, "check_vip_access, ", "") + s.pick("|"+policy+", ") + recipients
	set["smtpd_data_restrictions"] = s.seldom(5, "check_sender_access "+senders, "reject_unauth_pipelining")
	if s.IntN(4) == 0 {
		set["smtpd_command_filter"] = s.store("raft-regexp", "/^(RCPT TO:<)eve(@.*)/ ${1}ann$2\n")
	}
}

// addListeners returns the SMTP services, and sets up a content filter for most sites.
func (s *randomSite) addListeners(number int) string {
	options := s.seldom(4, " -o smtpd_recipient_restrictions=$smtpd_data_restrictions| -o mynetworks=203.0.113.0/28|"+
		" -o receive_override_options=no_unknown_recipient_checks| -o myhostname=mx2.local.test|"+
		" -o cleanup_service_name=plain| -o virtual_alias_maps=", "")
	reinjection := " -o content_filter= -o smtpd_client_restrictions= -o smtpd_helo_restrictions= -o smtpd_sender_restrictions=" +
		" -o smtpd_data_restrictions= -o smtpd_command_filter=" + s.seldom(4, "", " -o smtpd_recipient_restrictions=")

	switch number % 5 {
	case 0: // Aliases are expanded after the filter.
		s.settings["content_filter"] = "scan:[127.0.0.1]:10024"
		s.settings["receive_override_options"] = "no_address_mappings"
		reinjection += " -o receive_override_options=" + s.pick("|no_unknown_recipient_checks")
	case 1: // Aliases are expanded before the filter, or twice.
		s.settings["content_filter"] = s.pick("scan:[127.0.0.1]:10024|lmtp:inet:127.0.0.1:10024|scan:[127.0.0.1]:10025")
		s.settings["scan_destination_recipient_limit"] = s.pick("1|50")
		reinjection += " -o receive_override_options=" + s.pick("no_address_mappings,no_unknown_recipient_checks|no_address_mappings|")
	case 2:
		options += " -o smtpd_proxy_filter=127.0.0.1:10024"
	}

	services := "plain unix n - n - 0 cleanup -o canonical_maps= -o always_bcc=\n" +
		"127.0.0.1:10025 inet n - n - - smtpd" + reinjection + "\n" +
		"submission inet n - n - - smtpd -o smtpd_sasl_auth_enable=yes" + s.pick("| -o content_filter=") +
		" -o { smtpd_relay_restrictions = permit_sasl_authenticated, reject }\n"
	switch number % 4 {
	case 0:
		return services + publicAddress + ":smtp inet n - n - - smtpd" + options + "\n" +
			internalAddress + ":25 inet n - n - - smtpd -o content_filter= -o smtpd_client_restrictions=\n" +
			"127.0.0.1:smtp inet n - n - - smtpd -o smtpd_recipient_restrictions=\n"
	case 1:
		s.settings["postscreen_access_list"] = "permit_mynetworks " + s.store("raft-cidr", "203.0.113.9 reject\n203.0.113.5 permit\n")
		s.settings["postscreen_denylist_action"] = s.pick("enforce|drop|ignore")
		s.settings["postscreen_greet_banner"] = ""
		return services + "smtp inet n - n - 1 postscreen\nsmtpd pass - - n - - smtpd" + options + "\n"
	default:
		return services + "smtp inet n - n - - smtpd" + options + "\nsmtpd pass - - n - - smtpd -o smtpd_client_restrictions=reject\n"
	}
}

// question returns a random message.
func (s *randomSite) question() question {
	unusualClients := strings.Join([]string{namelessClient, blocklistClient, greylistedClient, localClient}, "|")
	q := question{
		Mail: route.Mail{
			To:     s.seldom(80, "postmaster", s.target()),
			From:   s.seldom(2, "<>|someone@else.test|someone@else.test", s.target()),
			Client: s.seldom(5, unusualClients, s.pick(outsideClient+"|"+insideClient+"|"+partnerClient)),
			Helo:   s.seldom(10, "laptop|a.bad.test|[10.1.0.7]|[10.1]|a..b|10.1.0.7", "client.test"),
		},
		port: "25",
	}
	if s.IntN(5) == 0 {
		q.Service = "submission"
		q.Login = s.pick("ann|ann|BOB|")
		q.port = "587"
	}
	return q
}
