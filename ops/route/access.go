package route

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"
)

// actions are what access tables have ordered for an accepted mail.
type actions struct {
	discard, hold    bool
	filter, redirect string
	bcc              []string
}

// clientAccess looks for the name of the client, then for its address and ever shorter parts of the address.
func (s *session) clientAccess(table string) verdict {
	var byName, byAddress []key
	if s.clientName != "" {
		byName = wholeFirst(s.domainKeys(s.clientName, "smtpd_access_maps"))
	} else if !strings.Contains(table, "cidr:") {
		s.passOverName(s.parameter)
	}
	for ip := s.client.String(); ip != ""; ip = ip[:max(0, strings.LastIndexAny(ip, ".:"))] {
		byAddress = append(byAddress, key{text: ip})
	}
	return s.access(table, append(byName, wholeFirst(byAddress)...), s.clientHost())
}

// access asks an access(5) table and does what it says.
func (s *session) access(table string, keys []key, who subject) verdict {
	if !strings.Contains(table, ":") {
		s.tell(s.parameter, "A restriction lacks its table.")
		return configError
	}
	about := strings.ToLower(who.kind) + " " + cmp.Or(strings.TrimPrefix(who.name, "NAME"), "<>")
	h, err := s.disclose(s.find(search{s.parameter, []string{table}, keys, about, "For the %[1]s the table says %[2]q.", false}))
	if err != nil {
		return s.refuse(who.reply(451, "4.3.5", "Server configuration error"))
	}
	if !h.Found {
		return dunno
	}
	return s.act(h.Value, who)
}

var replyCode = regexp.MustCompile(`^[45]\d\d$`)

// act does what the value of an access table says.
func (s *session) act(value string, who subject) verdict {
	action, text, _ := strings.Cut(strings.ReplaceAll(value, "\t", " "), " ")
	action, text = strings.ToLower(action), strings.TrimLeft(text, " ")
	status, reason := cutStatus(text, "5.7.1")
	switch action {
	case "ok", "relay":
		return permit
	case "dunno", "info", "warn", "prepend":
	case "reject", "defer":
		return s.refuse(who.reply(s.number("access_map_"+action+"_code"), status, cmp.Or(reason, "Access denied")))
	case "defer_if_permit", "defer_if_reject":
		s.deferIf(action, who.reply(s.number("access_map_defer_code"), status, cmp.Or(reason, "Service unavailable")))
	case "discard", "hold", "filter", "redirect", "bcc":
		return s.order(action, text)
	case "hangup":
		s.giveUp(Step{Parameter: s.parameter, Why: "Postfix hangs up without a reply."})
	default:
		switch {
		case strings.Trim(value, "0123456789") == "":
			return permit
		case replyCode.MatchString(action) && text != "":
			code, _ := strconv.Atoi(action)
			return s.refuse(who.reply(code, status, cmp.Or(reason, "Access denied")))
		case strings.Contains(value, ":"):
			s.tell(s.parameter, "The value of an access table may not name a table.")
			return configError
		}
		return s.apply(value, who)
	}
	return dunno
}

// order notes an action that takes effect in the queue.
func (s *session) order(action, text string) verdict {
	switch {
	case s.get("smtpd_proxy_filter") != "":
		s.tell(s.parameter, "Postfix ignores %s, because of smtpd_proxy_filter.", strings.ToUpper(action))
	case !s.sawMail:
		s.tell(s.parameter, "Postfix ignores %s before MAIL FROM.", strings.ToUpper(action))
	case action == "discard":
		s.discard = true
		return permit
	case action == "hold":
		s.hold = true
	case action == "filter" && strings.Contains(text, ":"):
		s.filter = text
	case action == "redirect" && strings.Contains(text, "@"):
		s.redirect = text
	case action == "bcc" && strings.Contains(text, "@"):
		s.bcc = append(s.bcc, text)
	default:
		s.tell(s.parameter, "Postfix ignores %s, because %q is not complete.", strings.ToUpper(action), text)
	}
	return dunno
}
