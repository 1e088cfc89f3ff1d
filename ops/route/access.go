package route

import (
	"cmp"
	"strconv"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/dict/stale"
	"postraft/ops/route/internal/smtp"
)

// accessMapsFeature is the name of the access tables in parent_domain_matches_subdomains.
const accessMapsFeature = "smtpd_access_maps"

// checkAddressAccess searches an access(5) table for user@domain, then for the domain and its parents, and then for
// user@ (check_mail_access).
func (c *checker) checkAddressAccess(r rule, resolved resolvedAddress) verdict {
	if dict.IsDeferLookup(r.Argument) {
		return c.checkDeferLookup(r, resolved)
	}
	localPart, domain := mailaddr.Split(resolved.address)
	keys := keySequence(
		localPartKeys(c.config, localPart, "@"+domain),
		domainKeys(c.config, domain, accessMapsFeature),
		localPartKeys(c.config, localPart, "@"),
	)
	v := c.checkAccess(r, keys)

	// An entry for our domain must not open the relay for user%elsewhere@domain.
	if v == permit && r.subject.Class == smtp.RecipientClass && c.isUntrustedRoute(resolved) {
		return dunno
	}
	return v
}

// checkDeferLookup makes the defer lookup, which is named like a raft table but has no entries.
func (c *checker) checkDeferLookup(r rule, resolved resolvedAddress) verdict {
	if c.searcher.requireUsableTable(r.list.Parameter, r.Argument) != nil {
		return c.accessTableFailed(r)
	}
	mayHaveMissed := c.searcher.mayHaveMissedDomain
	if mayHaveMissed == nil || !mayHaveMissed(resolved.address) {
		return dunno
	}
	c.explain(r.scope, "The domain is new on this relay, or may be missing from a stale table, so a rejection would be temporary.")
	return c.applyAction(r.scope, parseAccessAction(stale.DeferAction))
}

// checkAccess searches the table of a check_*_access restriction, and applies the action of the first matching key.
func (c *checker) checkAccess(r rule, keys []lookupKey) verdict {
	m, err := c.searcher.findVisible(search{
		parameter:     r.list.Parameter,
		conditionName: r.Name,
		tables:        []string{r.Argument},
		keys:          keys,
		matchFormat:   "For the %[1]s the access table says %[2]q.",
		subject:       describeSubject(r.subject),
	})
	if err != nil {
		return c.accessTableFailed(r)
	}
	if !m.found {
		return dunno
	}
	return c.applyAction(r.scope, parseAccessAction(m.value))
}

func (c *checker) accessTableFailed(r rule) verdict {
	return c.reject(r.scope, r.subject.Rejection(smtp.CodeLocalError, smtp.StatusConfigError, "Server configuration error"))
}

// describeSubject returns a phrase such as "sender address ann@example.com" or "client host [192.0.2.1]".
func describeSubject(subj smtp.Subject) string {
	name := cmp.Or(subj.Name, nullSender)
	if strings.HasPrefix(name, unknownClientName+"[") {
		name = strings.TrimPrefix(name, unknownClientName)
	}
	if subj.Class == smtp.LoginClass {
		return "login " + name
	}
	return strings.ToLower(string(subj.Class)) + " " + name
}

// An accessAction is the value of an access(5) entry, such as "REJECT 5.7.1 No thanks".
type accessAction struct {
	value string // the complete value
	name  string // the first word, in lower case
	text  string // the rest, which may start with an enhanced status code
}

// parseAccessAction splits the value of an access(5) entry at the first space or tab.
func parseAccessAction(value string) accessAction {
	name, text, _ := strings.Cut(strings.ReplaceAll(value, "\t", " "), " ")
	return accessAction{
		value: value,
		name:  strings.ToLower(name),
		text:  strings.TrimLeft(text, " "),
	}
}

// isAllNumeric reports whether the value consists only of digits. Postfix treats such a value as OK, for the sake of
// pop-before-smtp tables that store a timestamp.
func (a accessAction) isAllNumeric() bool {
	return strings.Trim(a.value, "0123456789") == ""
}

// replyCode returns the code of an action of the form "4NN text" or "5NN text", and whether the action has that form.
func (a accessAction) replyCode() (code int, ok bool) {
	const codeLength = 3
	if len(a.name) != codeLength || a.text == "" {
		return 0, false
	}
	code, err := strconv.Atoi(a.name)
	if err != nil || code < smtp.MinTemporaryCode || code > smtp.MaxPermanentCode {
		return 0, false
	}
	return code, true
}

// rejection returns the reply for an action that rejects subj. It uses defaultText if the action has no text.
func (a accessAction) rejection(subj smtp.Subject, code int, defaultText string) *smtp.Reply {
	status, text := smtp.SplitStatus(a.text, smtp.StatusNotAuthorized)
	return subj.Rejection(code, status, cmp.Or(text, defaultText))
}

// applyAction applies the value of an access(5) entry (check_table_result).
func (c *checker) applyAction(sc scope, action accessAction) verdict {
	switch action.name {
	case "ok", "relay":
		return permit
	case "dunno", "info", "warn", "prepend":
		return dunno
	case "reject":
		code := c.config.number("access_map_reject_code")
		return c.reject(sc, action.rejection(sc.subject, code, "Access denied"))
	case "defer":
		code := c.config.number("access_map_defer_code")
		return c.reject(sc, action.rejection(sc.subject, code, "Access denied"))
	case "defer_if_permit":
		code := c.config.number("access_map_defer_code")
		c.session.requestDeferIfPermit(sc, c.refusal(action.rejection(sc.subject, code, "Service unavailable")))
		return dunno
	case "defer_if_reject":
		code := c.config.number("access_map_defer_code")
		c.session.requestDeferIfReject(c.refusal(action.rejection(sc.subject, code, "Service unavailable")))
		return dunno
	case "discard", "hold", "filter", "redirect", "bcc":
		return c.applyQueueAction(sc, action)
	case "hangup":
		return verdict{rejection: c.refusal(nil)}
	default:
		return c.applyUnnamedAction(sc, action)
	}
}

// applyUnnamedAction applies a value that does not start with the name of an action. It must be a number, an SMTP reply
// or a list of restrictions.
func (c *checker) applyUnnamedAction(sc scope, action accessAction) verdict {
	if action.isAllNumeric() {
		return permit
	}
	code, ok := action.replyCode()
	if ok {
		return c.reject(sc, action.rejection(sc.subject, code, "Access denied"))
	}

	// Postfix opens all tables at startup, so it cannot use one that is named only in a lookup result.
	if strings.Contains(action.value, ":") {
		c.recorder.explainCause(CauseInvalidAction, sc.list.Parameter, "The value of an access table may not name a table.")
		return c.serverConfigError()
	}
	sc.inTable = true
	return c.evaluateAll(action.value, sc)
}

// applyQueueAction saves an action that smtpd(8) delegates to cleanup(8) or the queue manager. Postfix ignores such an
// action if the session has no queue file to attach it to (can_delegate_action), or if its argument is malformed.
func (c *checker) applyQueueAction(sc scope, action accessAction) verdict {
	keyword := strings.ToUpper(action.name)
	if c.config.isSet("smtpd_proxy_filter") {
		c.explain(sc, "Postfix ignores %s, because of smtpd_proxy_filter.", keyword)
		return dunno
	}
	if !c.session.sawMailFrom {
		c.explain(sc, "Postfix ignores %s before MAIL FROM.", keyword)
		return dunno
	}

	hasTransport := strings.Contains(action.text, ":")
	hasAddress := strings.Contains(action.text, "@")
	saved := &c.session.actions
	switch {
	case action.name == "discard":
		saved.discard = true
		return permit
	case action.name == "hold":
		saved.hold = true
	case action.name == "filter" && hasTransport:
		saved.filter = action.text
	case action.name == "redirect" && hasAddress:
		saved.redirect = action.text
	case action.name == "bcc" && hasAddress:
		saved.bcc = append(saved.bcc, action.text)
	default:
		c.explain(sc, "Postfix ignores %s, because %q is not a valid argument.", keyword, action.text)
	}
	return dunno
}
