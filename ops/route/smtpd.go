package route

import "postraft/dict"

// An smtpServer models one session of smtpd(8). It decides which restriction lists run and in what order, and leaves
// their evaluation to a checker. See SMTPD_ACCESS_README.
type smtpServer struct {
	*services // the recorder, config and other services of the trace

	session  *session
	checker  *checker
	screened bool // postscreen(8) receives the connection first
}

// An smtpStage is one step of a session. It returns the reply that rejects the message, or nil to continue.
type smtpStage func() *reply

func newSMTPServer(svc *services, env envelope, screened bool) *smtpServer {
	sess := &session{envelope: env}
	return &smtpServer{
		services: svc,
		session:  sess,
		checker:  newChecker(svc, sess),
		screened: screened,
	}
}

// canStart reports whether smtpd(8) runs with this configuration. The daemon exits unless the relay or recipient
// restrictions can refuse to relay mail (smtpd_check_init).
func (s *smtpServer) canStart() bool {
	visited := make(map[string]bool)
	for _, list := range []restrictionList{relayRestrictions, recipientRestrictions} {
		if restrictsRelaying(s.config, list.parameter, visited) {
			return true
		}
	}
	s.recorder.explain(relayRestrictions.parameter, "This list or smtpd_recipient_restrictions must have a restriction "+
		"such as reject_unauth_destination. Otherwise the server would be an open relay.")
	return false
}

// receive runs the session from the connection to the end of the message. It returns the reply that rejects the message
// or, if that is nil, the actions that access tables have requested.
func (s *smtpServer) receive() (accessActions, *reply) {
	s.connect()
	for _, stage := range s.stages() {
		rejection := stage()
		if rejection != nil {
			return accessActions{}, rejection
		}
	}
	s.skipBeforeQueueFilters()
	return s.session.actions, nil
}

// stages returns the steps of the session in order. With smtpd_delay_reject, which is the default, Postfix postpones
// the client, HELO and sender restrictions until RCPT TO.
func (s *smtpServer) stages() []smtpStage {
	if s.config.enabled("smtpd_delay_reject") {
		return []smtpStage{
			s.mailFrom,
			s.rcptTo,
			s.checkClient,
			s.checkHelo,
			s.checkSender,
			s.checkRecipient,
			s.checkData,
			s.checkEndOfData,
		}
	}
	return []smtpStage{
		s.checkClient,
		s.checkHelo,
		s.mailFrom,
		s.checkSender,
		s.rcptTo,
		s.checkRecipient,
		s.checkData,
		s.checkEndOfData,
	}
}

// connect accepts the connection, and records the checks that could stop the client before any restriction runs.
func (s *smtpServer) connect() {
	client := &s.session.client
	if client.name == "" && !s.config.enabled("smtpd_peername_lookup") {
		client.name = "unknown" // Postfix's name for a client whose address it has not resolved
	}

	if s.screened && !s.postscreenAllowlists(*client) && s.postscreenEnforcesLists() {
		s.recorder.skip(condition{
			check:  "postscreen",
			reason: "it tests the client before the SMTP server does",
		})
		if client.specified() {
			s.recorder.markMayReject()
		}
	}

	if s.requiresTLS() {
		s.recorder.skip(condition{
			parameter: "smtpd_tls_security_level",
			check:     "mandatory TLS",
			reason:    "it refuses a client that does not use STARTTLS",
		})
	}
}

// postscreenAllowlists reports whether a client is certain to bypass the tests of postscreen(8). The model recognizes
// only a postscreen_access_list that starts with permit_mynetworks, as the default does.
func (s *smtpServer) postscreenAllowlists(client smtpClient) bool {
	first, _ := dict.NextWord(s.config.value("postscreen_access_list"))
	if first != "permit_mynetworks" || !client.specified() {
		return false
	}

	// postscreen(8) does not look up the client's name.
	listed, err := s.lists.containsClient("mynetworks", smtpClient{addr: client.addr})
	return err == nil && listed
}

// postscreenEnforcesLists reports whether postscreen(8) refuses clients that are on a DNS list or on its denylist.
func (s *smtpServer) postscreenEnforcesLists() bool {
	parameters := []string{
		"postscreen_dnsbl_action",
		"postscreen_denylist_action",
		"postscreen_blacklist_action", // the name of postscreen_denylist_action before Postfix 3.6
	}
	for _, parameter := range parameters {
		if s.config.hasWord(parameter, "enforce") || s.config.hasWord(parameter, "drop") {
			return true
		}
	}
	return false
}

// requiresTLS reports whether the server refuses mail from a client that does not use STARTTLS.
func (s *smtpServer) requiresTLS() bool {
	if s.config.isSet("smtpd_tls_security_level") {
		return s.config.hasWord("smtpd_tls_security_level", "encrypt")
	}
	return s.config.enabled("smtpd_enforce_tls")
}

// mailFrom receives the MAIL FROM command, and checks the syntax of its address.
func (s *smtpServer) mailFrom() *reply {
	s.session.sawMailFrom = true
	if s.session.sender == "" {
		return nil
	}
	malformed := newReply(codeSyntaxError, statusBadSenderSyntax, "Bad sender address syntax")
	return s.checkSyntax(s.session.senderSubject(), malformed)
}

// rcptTo receives the RCPT TO command, and checks the syntax of its address.
func (s *smtpServer) rcptTo() *reply {
	s.session.sawRcptTo = true
	malformed := newReply(codeSyntaxError, statusBadRecipientSyntax, "Bad recipient address syntax")
	rejection := s.checkSyntax(s.session.recipientSubject(), malformed)
	if rejection != nil {
		return rejection
	}

	// Classifying the domain here makes the trace start with its address class. An error can be ignored, because any
	// restriction that needs the class repeats the lookup.
	_, domain := splitAddress(s.rewriter.standardize(s.session.recipient))
	_, _ = s.resolver.classify(domain)
	return nil
}

// checkSyntax returns the given reply if the sender or recipient is malformed (smtpd_check_addr). It leaves lookup
// errors to the restrictions.
func (s *smtpServer) checkSyntax(subj subject, malformed *reply) *reply {
	resolved, err := s.checker.resolveQuietly(subj)
	if err != nil || !resolved.malformed {
		return nil
	}
	s.recorder.explain("", "%s is not a valid address.", subj.name)
	return malformed
}

// checkClient applies smtpd_client_restrictions (smtpd_check_client).
func (s *smtpServer) checkClient() *reply {
	if s.session.isForPostmaster() {
		return nil
	}
	return s.checker.evaluateList(clientRestrictions, s.session.clientSubject())
}

// checkHelo applies smtpd_helo_restrictions (smtpd_check_helo). Like each of the following stages, it starts by
// clearing defer_if_reject, whereas defer_if_permit stays in effect until RCPT TO is answered.
func (s *smtpServer) checkHelo() *reply {
	s.session.deferIfReject = nil
	if s.session.isForPostmaster() {
		return nil
	}
	return s.checker.evaluateList(heloRestrictions, subject{
		class: heloReply,
		name:  placeholderHelo,
	})
}

// checkSender applies smtpd_sender_restrictions and smtpd_reject_unlisted_sender (smtpd_check_mail).
func (s *smtpServer) checkSender() *reply {
	s.session.deferIfReject = nil
	if s.session.isForPostmaster() {
		return nil
	}

	sender := s.session.senderSubject()
	rejection := s.checker.evaluateList(senderRestrictions, sender)
	if rejection != nil {
		return rejection
	}
	if s.session.actions.discard || !s.config.enabled("smtpd_reject_unlisted_sender") {
		return nil
	}
	return s.checker.evaluateImplicit("reject_unlisted_sender", senderRestrictions, sender)
}

// checkRecipient applies the relay and recipient restrictions, a pending defer_if_permit, and
// smtpd_reject_unlisted_recipient (smtpd_check_rcpt).
func (s *smtpServer) checkRecipient() *reply {
	s.session.deferIfReject = nil
	if s.session.isForPostmaster() {
		s.recorder.explain("", "Mail for postmaster without a domain is always accepted.")
		return nil
	}

	lists := []restrictionList{recipientRestrictions, relayRestrictions}
	if s.config.enabled("smtpd_relay_before_recipient_restrictions") {
		lists = []restrictionList{relayRestrictions, recipientRestrictions}
	}
	recipient := s.session.recipientSubject()
	for _, list := range lists {
		rejection := s.checker.evaluateList(list, recipient)
		if rejection != nil {
			return rejection
		}
	}

	if s.session.deferIfPermit != nil {
		return s.session.deferIfPermit
	}
	if s.session.actions.discard || !s.config.enabled("smtpd_reject_unlisted_recipient") {
		return nil
	}
	return s.checker.evaluateImplicit("reject_unlisted_recipient", recipientRestrictions, recipient)
}

// checkData applies smtpd_data_restrictions (smtpd_check_data).
func (s *smtpServer) checkData() *reply {
	return s.checkMessage(dataRestrictions, subject{
		class: dataReply,
		name:  "DATA",
	})
}

// checkEndOfData applies smtpd_end_of_data_restrictions (smtpd_check_eod).
func (s *smtpServer) checkEndOfData() *reply {
	return s.checkMessage(endOfDataRestrictions, subject{
		class: endOfDataReply,
		name:  "END-OF-MESSAGE",
	})
}

// checkMessage applies a list that runs after RCPT TO. Such a list inherits no deferral from earlier lists.
func (s *smtpServer) checkMessage(list restrictionList, subj subject) *reply {
	s.session.deferIfPermit = nil
	s.session.deferIfReject = nil
	rejection := s.checker.evaluateList(list, subj)
	if rejection != nil {
		return rejection
	}
	return s.session.deferIfPermit
}

// skipBeforeQueueFilters records the milters and the proxy filter, which could still reject the message.
func (s *smtpServer) skipBeforeQueueFilters() {
	skip := func(parameter string) {
		s.recorder.skip(condition{
			parameter: parameter,
			check:     parameter,
			reason:    "an external program inspects the message",
		})
	}

	for _, parameter := range []string{"smtpd_milters", "smtpd_milter_maps"} {
		if s.config.isSet(parameter) && !s.config.hasReceiveOverride("no_milters") {
			skip(parameter)
		}
	}
	if s.config.isSet("smtpd_proxy_filter") {
		skip("smtpd_proxy_filter")
	}
}
