package routing

// newSharingSite configures the lab as a site that is hard for the rule for stale tables. Its parameters have several tables of different
// kinds, and share some of them. The table synced is in a parameter on which the recipients of all address classes depend.
func newSharingSite(l *lab, seed uint64, number int) *randomSite {
	set := map[string]string{
		"proxy_read_maps":     "proxy:unix:passwd.byname proxy:raft:synced",
		"mynetworks":          "127.0.0.0/8",
		"recipient_delimiter": "+",
		"local_transport":     "t1:local",
		"virtual_transport":   "t1:mailbox",
		"relay_transport":     "t2:relay",
		"default_transport":   "t3:outside",
	}
	s := newBareSite(l, seed, number, set)
	s.addClasses()
	masterCF := randomTransports + s.addOtherUses()
	set[s.pick("recipient_canonical_maps|canonical_maps")] += " proxy:raft:synced"
	s.configureLab(masterCF)
	return s
}

// addClasses sets the domains and the recipients of the four address classes. Some domains are in two of them.
func (s *randomSite) addClasses() {
	set := s.settings
	domains := s.store(s.pick("raft-hash|raft-hash|texthash|proxy:lmdb"), "alias.test x\nlocal.test x\n")
	set["virtual_alias_domains"] = s.seldom(2, "Alias.test|!alias.test relay.test "+domains+"|inline:{alias.test=x}", domains)
	set["mydestination"] = s.seldom(3, s.store("file", "local.test # ours\n")+"|regexp:{{/^local/ x}}", "local.test")
	set["virtual_mailbox_domains"] = "box.test"
	set["relay_domains"] = "relay.test"
	set["myorigin"] = s.pick("local.test|alias.test|far.test")

	for _, parameter := range []string{"virtual_alias_maps", "virtual_mailbox_maps", "relay_recipient_maps"} {
		set[parameter] = s.tableList()
	}
	set["alias_maps"] = s.store("aliases", "team: root\n")
	set["local_recipient_maps"] = "proxy:unix:passwd.byname $alias_maps"
	if s.IntN(2) == 0 {
		set["local_recipient_maps"] = s.tableList() + s.pick("| $alias_maps")
	}
}

// addOtherUses gives some of the tables a use in which a miss is harmless. It returns the SMTP services.
func (s *randomSite) addOtherUses() string {
	set := s.settings
	for _, parameter := range []string{"canonical_maps", "sender_canonical_maps", "recipient_bcc_maps", "sender_bcc_maps", "relocated_maps"} {
		set[parameter] = s.seldom(8, s.sharedTable(), "")
	}
	set["smtpd_sender_login_maps"] = s.pick("$virtual_alias_maps|$virtual_mailbox_maps|"+s.sharedTable()) + s.pick("| inline:{@box.test=ann}")
	set["smtpd_sender_restrictions"] = s.seldom(5, "reject_unlisted_sender|warn_if_reject reject_unlisted_sender", "")
	set["smtpd_reject_unlisted_recipient"] = s.seldom(8, "no", "yes")

	mismatch := "reject_" + s.pick("||known_|authenticated_|unauthenticated_") + "sender_login_mismatch"
	return "smtp inet n - n - - smtpd\nsubmission inet n - n - - smtpd -o smtpd_sasl_auth_enable=yes" +
		s.pick("| -o smtpd_sender_restrictions="+mismatch) +
		s.pick("| -o smtpd_relay_restrictions=permit_sasl_authenticated,reject") +
		s.seldom(4, " -o relay_recipient_maps="+s.sharedTable()+","+s.sharedTable(), "") + "\n"
}

// tableList returns the value of a parameter with one to three tables.
func (s *randomSite) tableList() string {
	switch s.IntN(8) {
	case 0:
		return "unionmap:{" + s.anyTable() + "," + s.anyTable() + "}"
	case 1:
		return s.anyTable() + " pipemap:{" + s.anyTable() + "," + s.anyTable() + "}"
	case 2, 3, 4:
		return s.anyTable() + " " + s.anyTable()
	default:
		return s.anyTable()
	}
}

// anyTable returns a table of addresses, which is usually new. Its values suit every use.
func (s *randomSite) anyTable() string {
	if len(s.shared) > 0 && s.IntN(5) == 0 {
		return s.sharedTable()
	}
	key := func() string { return s.seldom(7, "@"+s.domain()+"|"+s.user(), s.address()) }
	value := func() string {
		return s.seldom(3, "final@alias.test|final@relay.test|final@box.test", "final@elsewhere.test")
	}
	table := s.table(12, key, value)
	s.shared = append(s.shared, table)
	return table
}

func (s *randomSite) sharedTable() string {
	return s.shared[s.IntN(len(s.shared))]
}

// ownSenderQuestion returns a random message, whose sender is often an unknown address of the site itself.
func (s *randomSite) ownSenderQuestion() question {
	q := messageTo(s.seldom(15, `"e ve"@`+s.domain(), s.address()))
	q.From = s.pick(q.From + "|" + s.address())
	if s.IntN(3) == 0 {
		q.Service = "submission"
		q.Login = s.pick("ann|final@elsewhere.test|")
		q.port = "587"
	}
	return q
}
