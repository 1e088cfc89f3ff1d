package route

import (
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/dict/maincf"
	"postraft/ops/route/internal/smtp"
)

// commandFilter is the parameter with the table that rewrites SMTP commands.
const commandFilter = "smtpd_command_filter"

// rejectFilter is the parameter with the tables that replace 4xx and 5xx replies.
const rejectFilter = "smtpd_reject_filter_maps"

func (s *smtpServer) helo() *rejection {
	s.session.sawHelo = true
	if s.session.helo == "" {
		if s.searcher.requireUsableTables(commandFilter) != nil {
			return s.commandFilterFailed()
		}
		return nil
	}

	name, refusal := s.filterCommand("EHLO ", s.session.helo)
	s.session.helo = name
	return refusal
}

// mailFrom receives the MAIL FROM command, and checks the syntax of its address.
func (s *smtpServer) mailFrom() *rejection {
	s.session.sawMailFrom = true
	if !s.session.hasSender {
		return nil
	}

	malformed := smtp.NewReply(smtp.CodeSyntaxError, smtp.StatusBadSenderSyntax, "Bad sender address syntax")
	sender, refusal := s.receiveAddress("MAIL FROM:", s.session.sender, malformed)
	s.session.sender = sender
	if refusal != nil || sender == "" {
		return refusal
	}
	return s.checkSyntax(s.session.senderSubject(), malformed)
}

// rcptTo receives the RCPT TO command, and checks the syntax of its address.
func (s *smtpServer) rcptTo() *rejection {
	s.session.sawRcptTo = true
	malformed := smtp.NewReply(smtp.CodeSyntaxError, smtp.StatusBadRecipientSyntax, "Bad recipient address syntax")
	recipient, refusal := s.receiveAddress("RCPT TO:", s.session.recipient, malformed)
	if refusal != nil {
		return refusal
	}
	s.session.recipient = recipient
	if recipient == "" {
		s.recorder.explainCause(CauseInvalidAddress, "", "The recipient address is empty.")
		return s.refusal(malformed)
	}
	refusal = s.checkSyntax(s.session.recipientSubject(), malformed)
	if refusal != nil || s.recorder.brief {
		return refusal
	}

	// Classifying the domain here makes the trace start with its address class. An error can be ignored, because any
	// restriction that needs the class repeats the lookup.
	domain := mailaddr.Domain(s.rewriter.standardize(recipient))
	_, _ = s.resolver.classify(domain)
	return nil
}

// receiveAddress returns the address that the server extracts from a command (extract_addr in smtpd.c). The caller of the
// trace gives addresses as a client sends them, whereas those from a filter come out of a queue file.
func (s *smtpServer) receiveAddress(verb, address string, malformed *smtp.Reply) (string, *rejection) {
	if s.peer.isFilter && address != "" {
		address = mailaddr.Quote(address)
	}
	argument, refusal := s.filterCommand(verb, "<"+address+">")
	if refusal != nil {
		return "", refusal
	}

	// ESMTP parameters may follow the address, and a source route may precede it.
	path, isEnclosed := strings.CutPrefix(argument, "<")
	if isEnclosed {
		path = path[:max(strings.LastIndexByte(path, '>'), 0)]
	} else {
		path, _, _ = strings.Cut(path, " ")
	}
	_, mailbox, hasRoute := strings.Cut(path, ":")
	if hasRoute && path[0] == '@' {
		path = mailbox
	}

	addresses := dict.RecipientAddresses(path)
	switch len(addresses) {
	case 0:
		return "", nil
	case 1:
		return addresses[0], nil
	default:
		s.recorder.explainCause(CauseInvalidAddress, "", "%s is not a single address.", path)
		return "", s.refusal(malformed)
	}
}

// filterCommand applies smtpd_command_filter to a command, and returns the argument of the result.
func (s *smtpServer) filterCommand(verb, argument string) (string, *rejection) {
	if !s.config.isSet(commandFilter) {
		return argument, nil
	}
	m, err := s.searcher.findVisible(search{
		parameter:   commandFilter,
		tables:      []string{s.config.value(commandFilter)},
		keys:        []lookupKey{fullKey(verb + argument)},
		matchFormat: "The command %[1]q becomes %[2]q.",
		subject:     verb + argument,
	})
	if err != nil {
		return "", s.commandFilterFailed()
	}
	if !m.found {
		return argument, nil
	}

	command := strings.TrimSpace(m.value)
	for _, form := range []string{verb, strings.Replace(verb, "EHLO", "HELO", 1)} {
		if len(command) >= len(form) && strings.EqualFold(command[:len(form)], form) {
			return strings.TrimSpace(command[len(form):]), nil
		}
	}
	s.recorder.skipParameter(commandFilter, "it replaces "+strings.TrimSpace(verb)+" by another command")
	s.recorder.markInconclusive()
	return argument, nil
}

func (s *smtpServer) commandFilterFailed() *rejection {
	text := s.config.value("myhostname") + " Server local data error"
	return s.refusal(smtp.NewReply(smtp.CodeClosing, smtp.StatusSystemError, text))
}

// checkSyntax rejects a malformed sender or recipient with the given reply (smtpd_check_addr). It leaves lookup errors to
// the restrictions.
func (s *smtpServer) checkSyntax(subj smtp.Subject, malformed *smtp.Reply) *rejection {
	refusal := s.trace.start(s.service.Rewrite())
	if refusal != nil {
		return refusal
	}
	resolved, err := s.checker.resolveQuietly(subj)
	if err != nil || !resolved.malformed {
		return nil
	}
	s.recorder.explainCause(CauseInvalidAddress, "", "%s is not a valid address.", subj.Name)
	return s.refusal(malformed)
}

// finish returns a rejection as a client of smtpd(8) or postscreen(8) receives it: filtered, with the footer and, under
// soft_bounce, as a temporary one (smtpd_chat.c).
func (s *services) finish(refusal *rejection, client smtpClient) *rejection {
	if refusal.reply == nil {
		return refusal
	}
	finished := *refusal
	finished.reply = s.filterReply(refusal.reply)
	footer := s.footer(finished.reply, client)
	if footer != "" {
		finished.reply = finished.reply.WithFooter(footer)
	}
	if finished.isPermanent() && s.config.enabled("soft_bounce") {
		s.recorder.explain("soft_bounce", "Every rejection is temporary, because %s is on.", parameterName("soft_bounce"))
		finished.reply = finished.reply.AsTemporary()
	}
	return &finished
}

// filterReply applies smtpd_reject_filter_maps. Postfix keeps the original reply if the lookup fails or its result is not
// a rejection.
func (s *services) filterReply(reply *smtp.Reply) *smtp.Reply {
	if !s.config.isSet(rejectFilter) || !s.service.FiltersRejections() {
		return reply
	}
	m, err := s.searcher.findVisible(search{
		parameter:     rejectFilter,
		tables:        s.config.words(rejectFilter),
		keys:          []lookupKey{fullKey(reply.Line())},
		conditionName: rejectFilter,
		matchFormat:   "The reply is replaced by %[2]q.",
	})
	if err != nil || !m.found {
		return reply
	}

	replaced, ok := smtp.ParseReply(m.value)
	if !ok {
		s.recorder.explain(rejectFilter, "Postfix ignores that, because it is not a valid 4xx or 5xx reply.")
		return reply
	}
	return replaced
}

// footer returns the text that the daemon appends to a reply.
func (s *services) footer(reply *smtp.Reply, client smtpClient) string {
	parameter := s.service.Command() + "_reject_footer_maps"
	template := s.config.value(s.service.Command() + "_reject_footer")
	if template == "$smtpd_reject_footer" { // This default of postscreen(8) is the only reference that Postfix expands here.
		template = s.config.value("smtpd_reject_footer")
	}

	// The footer changes nothing but the text, so a table that cannot be read is ignored.
	s.recorder.isolate(func() {
		unmute := s.recorder.mute()
		defer unmute()
		m, err := s.searcher.find(search{
			parameter: parameter,
			tables:    s.config.words(parameter),
			keys:      []lookupKey{fullKey(reply.String())},
		})
		if err == nil && m.found && !m.hidden {
			template = m.value
		}
	})

	address := placeholderClientAddr
	if client.specified() {
		address = client.addr.String()
	}
	footer, err := maincf.ExpandTemplate(template, map[string]string{
		"client_address": address,
		"client_port":    "PORT",
		"localtime":      "TIME",
		"server_name":    s.config.value("myhostname"),
	})
	if err != nil {
		return "" // Postfix leaves out a malformed footer.
	}
	return footer.Text
}
