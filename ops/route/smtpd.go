package route

import (
	"postraft/ops/route/conf"
	"postraft/ops/route/internal/smtp"
	"postraft/ops/route/restriction"
)

// An smtpServer models smtpd(8) for one message. It decides which restriction lists run and in what order, and leaves
// their evaluation to a checker. See SMTPD_ACCESS_README.
type smtpServer struct {
	*services // the recorder, config and other services of the trace

	trace   *trace
	peer    peer
	actions accessActions // of all accepted recipients

	// These fields belong to the current recipient.
	session *session
	checker *checker
}

// An smtpStage is one step of a session. It returns the rejection of the message, or nil to continue.
type smtpStage func() *rejection

func newSMTPServer(t *trace, service *conf.Service, from peer) *smtpServer {
	return &smtpServer{
		services: t.daemon(service),
		trace:    t,
		peer:     from,
	}
}

// receive runs the session from the connection to the end of the message. It returns the message with the recipients
// that the server accepts, and adds the others to the receipt.
func (s *smtpServer) receive(msg message, received *receipt) message {
	s.connect()
	accepted := msg
	accepted.recipients = nil
	for _, rcpt := range msg.recipients {
		refusal := s.receiveFor(msg.sender, rcpt.address)
		if refusal != nil {
			received.rejectAll([]recipient{rcpt}, s.finish(refusal, s.peer.client))
			continue
		}
		rcpt.address = s.session.recipient
		accepted.sender = s.session.sender
		accepted.recipients = append(accepted.recipients, rcpt)
		s.actions.add(s.session.actions)
	}
	return accepted
}

// receiveFor runs the commands of a session with one recipient.
func (s *smtpServer) receiveFor(sender, recipient string) *rejection {
	s.session = &session{envelope: envelope{
		recipient: recipient,
		sender:    sender,
		hasSender: s.trace.hasSender,
		peer:      s.peer,
	}}
	s.checker = newChecker(s.services, s.session)
	for _, stage := range s.stages() {
		refusal := stage()
		if refusal != nil {
			return refusal
		}
	}
	return nil
}

// cleanupRequest returns what the server tells cleanup(8) about the accepted message.
func (s *smtpServer) cleanupRequest() cleanupRequest {
	request := newCleanupRequest(s.config, s.trace.hasSender)
	request.actions = s.actions
	return request
}

// stages returns the steps of the session in order. With smtpd_delay_reject, which is the default, Postfix postpones
// the client, HELO and sender restrictions until RCPT TO.
func (s *smtpServer) stages() []smtpStage {
	if s.config.enabled("smtpd_delay_reject") {
		return []smtpStage{
			s.helo,
			s.mailFrom,
			s.openQueueFileEarly,
			s.rcptTo,
			s.checkClient,
			s.checkHelo,
			s.checkSender,
			s.checkRecipient,
			s.openQueueFile,
			s.checkData,
			s.checkEndOfData,
		}
	}
	return []smtpStage{
		s.checkClient,
		s.helo,
		s.checkHelo,
		s.mailFrom,
		s.checkSender,
		s.openQueueFileEarly,
		s.rcptTo,
		s.checkRecipient,
		s.openQueueFile,
		s.checkData,
		s.checkEndOfData,
	}
}

// connect accepts the connection, and records the checks that can stop the client at any point of the session.
func (s *smtpServer) connect() {
	// A proxy can supply the name with XCLIENT.
	nameIsGiven := s.peer.client.name != "" && s.config.isSet("smtpd_authorized_xclient_hosts") && !s.peer.isFilter
	if !s.config.enabled("smtpd_peername_lookup") && !nameIsGiven {
		s.peer.client.name = unknownClientName
	}
	if s.peer.login != "" && !s.config.enabled("smtpd_sasl_auth_enable") {
		s.recorder.explain("smtpd_sasl_auth_enable", "The service %s lets no client log in.", s.service)
		s.recorder.assume("The client continues without a login, because the service offers none.")
		s.peer.login = ""
	}

	s.skipMandatoryTLS()
	s.skipMilters()
	if s.config.isSet("smtpd_proxy_filter") {
		s.recorder.skipParameter("smtpd_proxy_filter", reasonExternal)
	}
}

// skipMandatoryTLS records that the server refuses mail from a client that does not use STARTTLS, if it does.
func (s *smtpServer) skipMandatoryTLS() {
	const parameter = "smtpd_tls_security_level"
	mandatory := s.config.hasWord(parameter, "encrypt") || (!s.config.isSet(parameter) && s.config.enabled("smtpd_enforce_tls"))
	if mandatory {
		s.recorder.skip(condition{
			parameter: parameter,
			check:     "mandatory TLS",
			reason:    "it refuses a client that does not use STARTTLS",
		})
	}
}

// skipMilters records the milters, which see every command.
func (s *smtpServer) skipMilters() {
	for _, parameter := range []string{"smtpd_milters", "smtpd_milter_maps"} {
		if s.config.isSet(parameter) && !s.config.hasReceiveOverride("no_milters") {
			s.recorder.skipParameter(parameter, reasonExternal)
		}
	}
}

// openQueueFileEarly connects to cleanup(8) after MAIL FROM, if smtpd_delay_open_until_valid_rcpt is off.
func (s *smtpServer) openQueueFileEarly() *rejection {
	if !s.config.disabled("smtpd_delay_open_until_valid_rcpt") {
		return nil
	}
	return s.openQueueFile()
}

// openQueueFile connects to cleanup(8). If that daemon cannot start, the client waits for a reply in vain.
func (s *smtpServer) openQueueFile() *rejection {
	if s.config.isSet("smtpd_proxy_filter") {
		return nil
	}
	refusal := s.trace.start(s.service.Cleanup())
	if refusal != nil {
		return refusal
	}
	return s.trace.start(s.service.Cleanup().Rewrite())
}

// checkClient applies smtpd_client_restrictions (smtpd_check_client).
func (s *smtpServer) checkClient() *rejection {
	if s.session.isForPostmaster() {
		return nil
	}
	return s.checker.evaluateList(restriction.ClientList, s.session.clientSubject())
}

// checkHelo applies smtpd_helo_restrictions (smtpd_check_helo). Like each of the following stages, it starts by
// clearing defer_if_reject, whereas defer_if_permit stays in effect until RCPT TO is answered.
func (s *smtpServer) checkHelo() *rejection {
	s.session.deferIfReject = nil
	if s.session.isForPostmaster() {
		return nil
	}
	return s.checker.evaluateList(restriction.HeloList, s.session.heloSubject())
}

// checkSender applies smtpd_sender_restrictions and smtpd_reject_unlisted_sender (smtpd_check_mail).
func (s *smtpServer) checkSender() *rejection {
	s.session.deferIfReject = nil
	if s.session.isForPostmaster() {
		return nil
	}

	sender := s.session.senderSubject()
	refusal := s.checker.evaluateList(restriction.SenderList, sender)
	if refusal != nil {
		return refusal
	}
	if s.session.actions.discard || !s.config.enabled("smtpd_reject_unlisted_sender") {
		return nil
	}
	return s.checker.evaluateImplicit("reject_unlisted_sender", restriction.SenderList, sender)
}

// checkRecipient applies the relay and recipient restrictions, a pending defer_if_permit, and
// smtpd_reject_unlisted_recipient (smtpd_check_rcpt).
func (s *smtpServer) checkRecipient() *rejection {
	s.session.deferIfReject = nil
	if s.session.isForPostmaster() {
		s.recorder.explain("", "Mail for postmaster without a domain is always accepted.")
		return nil
	}

	lists := []restriction.List{restriction.RecipientList, restriction.RelayList}
	if s.config.enabled("smtpd_relay_before_recipient_restrictions") {
		lists = []restriction.List{restriction.RelayList, restriction.RecipientList}
	}
	recipient := s.session.recipientSubject()
	for _, list := range lists {
		refusal := s.checker.evaluateList(list, recipient)
		if refusal != nil {
			return refusal
		}
	}

	if s.session.deferIfPermit != nil {
		return s.session.deferIfPermit
	}
	if s.session.actions.discard || !s.config.enabled("smtpd_reject_unlisted_recipient") {
		return nil
	}
	return s.checker.evaluateImplicit("reject_unlisted_recipient", restriction.RecipientList, recipient)
}

// checkData applies smtpd_data_restrictions (smtpd_check_data).
func (s *smtpServer) checkData() *rejection {
	return s.checkMessage(restriction.DataList, smtp.Subject{
		Class: smtp.DataClass,
		Name:  "DATA",
	})
}

// checkEndOfData applies smtpd_end_of_data_restrictions (smtpd_check_eod).
func (s *smtpServer) checkEndOfData() *rejection {
	return s.checkMessage(restriction.EndOfDataList, smtp.Subject{
		Class: smtp.EndOfDataClass,
		Name:  "END-OF-MESSAGE",
	})
}

// checkMessage applies a list that runs after RCPT TO. Such a list inherits no deferral from earlier lists.
func (s *smtpServer) checkMessage(list restriction.List, subj smtp.Subject) *rejection {
	s.session.deferIfPermit = nil
	s.session.deferIfReject = nil
	refusal := s.checker.evaluateList(list, subj)
	if refusal != nil {
		return refusal
	}
	return s.session.deferIfPermit
}
