package lint

// This file checks the values that are actions or transports, in the way that the daemon which reads them does.

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/spelling"
	"postraft/ops/api"
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/model"
	"postraft/ops/internal/postfix/action"
	"postraft/ops/internal/postfix/catalog"
)

// The actions that other tables than access(5) know.
var (
	postscreenActions = strings.Fields(`PERMIT REJECT DUNNO PERMIT_MYNETWORKS`)
	outboundActions   = strings.Fields(`OK DUNNO IGNORE STRIP INFO WARN PREPEND REPLACE`)
	contentActions    = slices.Concat(outboundActions, strings.Fields(`REJECT DISCARD HOLD PASS FILTER REDIRECT BCC`))
)

// CheckValue checks a value in the roles in which it is an action or a transport.
func (c *Checker) CheckValue(e model.Entry, uses model.Uses) {
	for i := range uses {
		u := &uses[i]
		switch u.Values {
		case catalog.AccessAction:
			c.checkAccessAction(e, u)
		case catalog.PostscreenAction:
			keyword, _ := dict.NextWord(e.Value)
			c.checkKeyword(e, u, keyword, postscreenActions)
		case catalog.ContentAction:
			c.checkContentAction(e, u, contentActions)
		case catalog.OutboundAction:
			c.checkContentAction(e, u, outboundActions)
		case catalog.TransportNextHop:
			c.checkTransport(e, e.Value)
		case catalog.TransportOrDunno:
			if !strings.EqualFold(e.Value, "DUNNO") {
				c.checkTransport(e, e.Value)
			}
		case catalog.NextHopOrDunno:
			if !strings.EqualFold(e.Value, "DUNNO") {
				c.checkNextHop(e, "smtp", e.Value)
			}
		case catalog.OneAddress:
			// A table of aliases may also serve to rewrite senders, which are never lists.
			if u.Role != catalog.Other || !uses.HasParameter(model.VirtualAliasMaps) {
				c.checkOneAddress(e, u)
			}
		case catalog.TLSPolicy:
			c.checkTLSPolicy(e)
		}
	}
}

// checkOneAddress reports a list in a table whose values are single addresses.
func (c *Checker) checkOneAddress(e model.Entry, u *model.Use) {
	if !strings.ContainsAny(e.Value, ", \t") {
		return
	}
	if count := len(dict.RecipientAddresses(e.Value)); count > 1 {
		message := fmt.Sprintf("the value for %s has %d addresses, but %s takes only one", findings.Shorten(e.Key), count, u.Parameter)
		c.Report(e, api.InvalidValue, message, "name one address, which can be a virtual alias for several")
	}
}

// checkAccessAction checks a value of access(5).
func (c *Checker) checkAccessAction(e model.Entry, u *model.Use) {
	if model.ReplyCode.MatchString(e.Value) {
		message := fmt.Sprintf("the value for %s is only the number %s, which Postfix takes for OK", findings.Shorten(e.Key), e.Value)
		c.Report(e, api.InvalidValue, message, "add a text after the code, or write REJECT")
		return
	}
	validator := action.Validator{
		Classes:    dict.Words(u.Service.Value("smtpd_restriction_classes")),
		Service:    u.Service,
		IsTemplate: e.IsRule(),
	}
	c.checkAction(e, validator.Check(e.Value))
}

// checkContentAction checks a value of header_checks(5).
func (c *Checker) checkContentAction(e model.Entry, u *model.Use, actions []string) {
	keyword, argument := action.Split(e.Value)
	// In a body, PREPEND takes any text.
	if keyword != "" && c.checkKeyword(e, u, keyword, actions) && !strings.EqualFold(keyword, "PREPEND") {
		c.checkAction(e, action.Validator{IsTemplate: e.IsRule()}.CheckArgument(keyword, argument))
	}
}

// checkKeyword reports an action that a daemon ignores, and returns whether the action is valid.
func (c *Checker) checkKeyword(e model.Entry, u *model.Use, keyword string, actions []string) bool {
	if slices.Contains(actions, strings.ToUpper(keyword)) || e.DependsOnKey(keyword) {
		return true
	}
	manual := "header_checks(5)"
	if u.Role == catalog.Postscreen {
		manual = "postscreen_access_list in postconf(5)"
	}
	why := fmt.Sprintf("has the action %q, which %s ignores", findings.Shorten(keyword), u.Parameter)
	c.reportAction(e, why, hintForKeyword(keyword, actions, manual))
	return false
}

// checkAction reports the fault in the syntax of an action. If that is nil, it checks where the action sends mail.
func (c *Checker) checkAction(e model.Entry, fault *action.Fault) {
	keyword, argument := action.Split(e.Value)
	switch {
	case fault != nil:
		c.reportAction(e, fault.Why, fault.Hint)
	case e.DependsOnKey(argument):
	case strings.EqualFold(keyword, "FILTER"):
		c.checkTransport(e, argument)
	case strings.EqualFold(keyword, "REDIRECT"):
		c.onRedirect(e, argument)
	}
}

// checkTransport checks a value of the form transport:nexthop.
func (c *Checker) checkTransport(e model.Entry, value string) {
	transport, nexthop, hasColon := strings.Cut(value, ":")
	if transport == "" && !strings.HasPrefix(nexthop, "unix:") && !strings.HasPrefix(nexthop, "inet:") {
		c.checkNextHop(e, "smtp", nexthop)
	}
	if transport == "" || e.DependsOnKey(transport) {
		return
	}
	if service := c.Config.Transport(transport); service != nil {
		if service.Command() == "smtp" || service.Command() == "lmtp" {
			c.checkNextHop(e, service.Command(), nexthop)
		}
		if problem, isBroken := c.DaemonProblem(transport); isBroken {
			problem.Message = fmt.Sprintf("%s names the transport %q, whose mail stays in the queue: %s",
				findings.Shorten(e.Key), transport, problem.Message)
			c.ReportCaused(e, problem, transport)
		}
		return
	}

	hint := "add the service to master.cf, or correct the name"
	var names []string
	for _, service := range c.Config.Services() {
		name, _, _ := strings.Cut(service.String(), "/")
		if c.Config.Transport(name) != nil {
			names = append(names, name)
		}
	}
	closest := spelling.Closest(transport, names)
	switch {
	case closest != "":
		hint = "did you mean " + closest + "?"
	case !hasColon || strings.ContainsAny(transport, ".["):
		hint = "write transport:nexthop, such as smtp:[mail.example.com]"
	}
	message := fmt.Sprintf("%s names the transport %q, which master.cf lacks, so mail stays in the queue",
		findings.Shorten(e.Key), findings.Shorten(transport))
	c.ReportCaused(e, api.Problem{Kind: api.UnknownTransport, Message: message, Hint: hint}, transport)
}

// reportAction reports an invalid action. why completes the sentence "The value for KEY ...".
func (c *Checker) reportAction(e model.Entry, why, hint string) {
	c.Report(e, api.InvalidAction, "the value for "+findings.Shorten(e.Key)+" "+why, hint)
}

// hintForKeyword suggests the valid word that was probably meant, or else refers to the manual.
func hintForKeyword(keyword string, valid []string, manual string) string {
	closest := spelling.Closest(keyword, valid)
	if closest == "" {
		return "see " + manual + " for the actions"
	}
	return "did you mean " + closest + "?"
}
