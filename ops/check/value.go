package check

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/route/conf"
	"postraft/ops/route/restriction"
)

// The actions that each kind of table knows.
var (
	accessActions = strings.Fields(`OK REJECT DEFER DUNNO DISCARD HOLD INFO WARN FILTER REDIRECT BCC PREPEND
		DEFER_IF_PERMIT DEFER_IF_REJECT RELAY HANGUP`)
	postscreenActions = strings.Fields(`PERMIT REJECT DUNNO PERMIT_MYNETWORKS`)
	outboundActions   = strings.Fields(`OK DUNNO IGNORE STRIP INFO WARN PREPEND REPLACE`)
	contentActions    = slices.Concat(outboundActions, strings.Fields(`REJECT DISCARD HOLD PASS FILTER REDIRECT BCC`))
)

var (
	// replyAction matches the values of access(5) that start with a digit: an SMTP reply, or a number, which means OK.
	replyAction = regexp.MustCompile(`^([45]\d\d[ \t]+[^ \t]|\d+$)`)

	// bareReplyCode matches a number that is meant as a refusal.
	bareReplyCode = regexp.MustCompile(`^[45]\d\d$`)

	// headerLine matches the start of a message header.
	headerLine = regexp.MustCompile(`^[!-9;-~]+[ \t]*:`)
)

// checkValue checks a value in the roles in which it is an action or a transport.
func (c *checker) checkValue(e entry, uses []use) {
	for i := range uses {
		u := &uses[i]
		switch u.values {
		case catalog.AccessAction:
			c.checkAccessAction(e, u)
		case catalog.PostscreenAction:
			keyword, _ := dict.NextWord(e.value)
			c.checkKeyword(e, u, keyword, postscreenActions)
		case catalog.ContentAction:
			c.checkContentAction(e, u, contentActions)
		case catalog.OutboundAction:
			c.checkContentAction(e, u, outboundActions)
		case catalog.TransportNextHop:
			c.checkTransport(e, e.value)
		case catalog.TransportOrDunno:
			if !strings.EqualFold(e.value, "DUNNO") {
				c.checkTransport(e, e.value)
			}
		case catalog.NextHopOrDunno:
			if !strings.EqualFold(e.value, "DUNNO") {
				c.checkNextHop(e, "smtp", e.value)
			}
		case catalog.OneAddress:
			// A table of aliases may also serve to rewrite senders, which are never lists.
			if u.role != catalog.Other || !hasParameter(uses, virtualAliasMaps) {
				c.checkOneAddress(e, u)
			}
		case catalog.TLSPolicy:
			c.checkTLSPolicy(e)
		}
	}
}

// checkOneAddress reports a list in a table whose values are single addresses.
func (c *checker) checkOneAddress(e entry, u *use) {
	if !strings.ContainsAny(e.value, ", \t") {
		return
	}
	if count := len(dict.RecipientAddresses(e.value)); count > 1 {
		message := fmt.Sprintf("the value for %s has %d addresses, but %s takes only one", shorten(e.key), count, u.Parameter)
		c.report(e, api.InvalidValue, message, "name one address, which can be a virtual alias for several")
	}
}

// isRefusal reports whether a value of access(5) stops the message.
func isRefusal(value string) bool {
	keyword, _ := splitAction(value)
	switch strings.ToUpper(keyword) {
	case "REJECT", "DEFER", "DEFER_IF_PERMIT", "DISCARD", "HANGUP":
		return true
	default:
		return keyword != value && bareReplyCode.MatchString(keyword)
	}
}

// mayPermit reports whether a value of access(5) is OK, or has restrictions that could say so.
func mayPermit(value string) bool {
	keyword, _ := splitAction(value)
	keyword = strings.ToUpper(keyword)
	return keyword == "OK" || keyword == "RELAY" || keyword != "" && !slices.Contains(accessActions, keyword) && !isRefusal(value)
}

func isNumber(text string) bool {
	return text != "" && strings.Trim(text, "0123456789") == ""
}

// splitAction splits a value at its first space or tab.
func splitAction(value string) (keyword, argument string) {
	end := strings.IndexAny(value, " \t")
	if end < 0 {
		return value, ""
	}
	return value[:end], strings.TrimLeft(value[end:], " \t")
}

// dependsOnKey reports whether a part of a rule's result may be replaced by text that the pattern has matched.
func dependsOnKey(e entry, text string) bool {
	return e.isRule() && strings.Contains(text, "$")
}

// checkAccessAction checks a value of access(5), as check_table_result in smtpd_check.c reads it.
func (c *checker) checkAccessAction(e entry, u *use) {
	keyword, argument := splitAction(e.value)
	switch {
	case slices.Contains(accessActions, strings.ToUpper(keyword)):
		c.checkArgument(e, keyword, argument, true)
	case bareReplyCode.MatchString(e.value):
		message := fmt.Sprintf("the value for %s is only the number %s, which Postfix takes for OK", shorten(e.key), e.value)
		c.report(e, api.InvalidValue, message, "add a text after the code, or write REJECT")
	case replyAction.MatchString(e.value) || dependsOnKey(e, keyword):
	case e.value == "":
		c.reportAction(e, "is empty, so Postfix defers mail", "give it an action of access(5)")
	default:
		c.checkRestrictions(e, u)
	}
}

// checkRestrictions checks a value of access(5) that is not an action, and so must be a list of restrictions.
func (c *checker) checkRestrictions(e entry, u *use) {
	classes := dict.Words(u.service.Value("smtpd_restriction_classes"))
	for _, r := range restriction.DataList.Parse(e.value) {
		isKnown := r.Kind != restriction.NotBuiltIn || slices.Contains(classes, r.Spelling) || u.service.MayHaveRestriction(r.Name)
		switch {
		case !isKnown && !dependsOnKey(e, r.Spelling):
			why := fmt.Sprintf("has %q, which is neither an action nor a restriction, so Postfix defers mail", shorten(r.Spelling))
			c.reportAction(e, why, hintForKeyword(r.Spelling, slices.Concat(accessActions, classes), "access(5)"))
			return
		case u.service.Replacement(r.Name) != "":
			why := "has " + r.Name + ", which was removed in Postfix 3.9, so Postfix defers mail"
			c.reportAction(e, why, "use "+u.service.Replacement(r.Name))
			return
		case r.LacksArgument() || strings.Contains(e.value, ":"):
			c.reportAction(e, "names a table or a server, so Postfix defers mail", "use a class from smtpd_restriction_classes")
			return
		case alwaysDecides(r):
			return // Postfix does not read the rest.
		}
	}
}

// checkContentAction checks a value of header_checks(5).
func (c *checker) checkContentAction(e entry, u *use, actions []string) {
	keyword, argument := splitAction(e.value)
	if keyword != "" && c.checkKeyword(e, u, keyword, actions) {
		c.checkArgument(e, keyword, argument, false)
	}
}

// checkKeyword reports an action that a daemon ignores, and returns whether the action is valid.
func (c *checker) checkKeyword(e entry, u *use, keyword string, actions []string) bool {
	if slices.Contains(actions, strings.ToUpper(keyword)) || dependsOnKey(e, keyword) {
		return true
	}
	manual := "header_checks(5)"
	if u.role == catalog.Postscreen {
		manual = "postscreen_access_list in postconf(5)"
	}
	why := fmt.Sprintf("has the action %q, which %s ignores", shorten(keyword), u.Parameter)
	c.reportAction(e, why, hintForKeyword(keyword, actions, manual))
	return false
}

// checkArgument checks what follows an action. Postfix ignores an action whose argument is malformed.
func (c *checker) checkArgument(e entry, keyword, argument string, prependsHeader bool) {
	if dependsOnKey(e, argument) {
		return
	}
	action := strings.ToUpper(keyword)
	var want string
	switch {
	case action == "FILTER" && strings.Contains(argument, ":"):
		c.checkTransport(e, argument)
	case action == "FILTER":
		want = "transport:nexthop"
	case (action == "REDIRECT" || action == "BCC") && !strings.Contains(argument, "@"):
		want = "user@domain"
	case action == "REDIRECT":
		c.enqueue(candidate{entry: e, kind: recipientList, members: argument})
	case action == "PREPEND" && prependsHeader && !headerLine.MatchString(argument):
		want = "Name: text"
	}
	if want != "" {
		c.reportAction(e, "has "+action+" without a valid argument, which Postfix ignores", "write "+action+" "+want)
	}
}

// checkTransport checks a value of the form transport:nexthop.
func (c *checker) checkTransport(e entry, value string) {
	transport, nexthop, hasColon := strings.Cut(value, ":")
	if transport == "" && !strings.HasPrefix(nexthop, "unix:") && !strings.HasPrefix(nexthop, "inet:") {
		c.checkNextHop(e, "smtp", nexthop)
	}
	if transport == "" || dependsOnKey(e, transport) {
		return
	}
	if service := c.config.Transport(transport); service != nil {
		if service.Command() == "smtp" || service.Command() == "lmtp" {
			c.checkNextHop(e, service.Command(), nexthop)
		}
		if problem, isBroken := c.daemonProblem(transport); isBroken {
			problem.Message = fmt.Sprintf("%s names the transport %q, whose mail stays in the queue: %s", shorten(e.key), transport, problem.Message)
			c.reportCaused(e, problem, transport)
		}
		return
	}

	hint := "add the service to master.cf, or correct the name"
	var names []string
	for _, service := range c.config.Services() {
		name, _, _ := strings.Cut(service.String(), "/")
		if c.config.Transport(name) != nil {
			names = append(names, name)
		}
	}
	closest := closestWord(transport, names)
	switch {
	case closest != "":
		hint = "did you mean " + closest + "?"
	case !hasColon || strings.ContainsAny(transport, ".["):
		hint = "write transport:nexthop, such as smtp:[mail.example.com]"
	}
	message := fmt.Sprintf("%s names the transport %q, which master.cf lacks, so mail stays in the queue", shorten(e.key), shorten(transport))
	c.reportCaused(e, api.Problem{Kind: api.UnknownTransport, Message: message, Hint: hint}, transport)
}

// daemonProblem returns why the local(8) or virtual(8) of a transport cannot deliver. Every master.cf has both, so the audit of the
// configuration looks at them only if they serve an address class. This function covers the others, once mail is routed there.
func (c *checker) daemonProblem(transport string) (problem api.Problem, isBroken bool) {
	service := c.config.Transport(transport)
	if service == nil || service.Command() != "local" && service.Command() != "virtual" {
		return api.Problem{}, false
	}
	faults, isKnown := c.daemonFaults[service]
	if !isKnown && !slices.Contains(c.config.UsedServices(), service) {
		faults = slices.DeleteFunc(service.Check(c.tracer.Exists), func(p conf.Problem) bool { return !p.IsSerious() })
	}
	c.daemonFaults[service] = faults
	if len(faults) == 0 {
		return api.Problem{}, false
	}
	kind := api.ProblemKind(faults[0].Kind)
	if c.found.site.sees != nil {
		return api.Problem{Kind: kind, Message: "its daemon is not set up", Hint: "ask an operator"}, true
	}
	return api.Problem{Kind: kind, Message: faults[0].Message, Hint: faults[0].Hint}, true
}

// reportAction reports an invalid action. why completes the sentence "The value for KEY ...".
func (c *checker) reportAction(e entry, why, hint string) {
	c.report(e, api.InvalidAction, "the value for "+shorten(e.key)+" "+why, hint)
}

// hintForKeyword suggests the valid word that was probably meant, or else refers to the manual.
func hintForKeyword(keyword string, valid []string, manual string) string {
	closest := closestWord(keyword, valid)
	if closest == "" {
		return "see " + manual + " for the actions"
	}
	return "did you mean " + closest + "?"
}
