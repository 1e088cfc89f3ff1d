package route

import (
	"slices"
	"strings"

	"postraft/ops/route/internal/smtp"
	"postraft/ops/route/restriction"
)

// maxRestrictionDepth limits how deeply restriction classes and access tables may nest restriction lists.
const maxRestrictionDepth = 100

// A verdict is the result of a restriction. At most one of its fields is set.
type verdict struct {
	permitted bool       // the rest of the current top-level list is skipped
	rejection *rejection // the message is rejected or deferred with this reply
}

var (
	// dunno is Postfix's term for no decision: evaluation continues with the next restriction.
	dunno = verdict{}

	// permit ends the current top-level list. Later lists still apply.
	permit = verdict{permitted: true}
)

// A checker evaluates the restriction lists of one SMTP session. It models smtpd_check.c.
type checker struct {
	*services // the recorder, config and other services of the trace

	session *session

	// validated holds the addresses that rejectUnlisted has already checked. Postfix checks each only once.
	validated map[smtp.Subject]bool

	// resolved caches the results of resolveQuietly, which most restrictions need.
	resolved map[resolution]resolvedAddress

	// mayHavePermitted is true if a skipped check could have ended the current top-level list with a permit.
	mayHavePermitted bool

	// wantedLogin is true if the current top-level list would have permitted a client that has logged in.
	wantedLogin bool
}

func newChecker(svc *services, sess *session) *checker {
	return &checker{
		services:  svc,
		session:   sess,
		resolved:  make(map[resolution]resolvedAddress),
		validated: make(map[smtp.Subject]bool),
	}
}

// evaluateList evaluates a top-level list. It returns the rejection of the message, or nil.
func (c *checker) evaluateList(list restriction.List, subj smtp.Subject) *rejection {
	c.mayHavePermitted = false
	c.wantedLogin = false
	v := c.evaluateAll(c.config.value(list.Parameter), scope{
		list:    list,
		subject: subj,
	})

	// The rejection is not certain if a skipped check could have ended the list before it.
	if v.rejection != nil && c.mayHavePermitted {
		c.recorder.markInconclusive()
	}
	return v.rejection
}

// evaluateImplicit evaluates a built-in restriction that Postfix applies after a list even though the list does not
// name it. It returns the rejection of the message, or nil.
func (c *checker) evaluateImplicit(name string, list restriction.List, subj smtp.Subject) *rejection {
	v := c.evaluateAll(name, scope{
		list:    list,
		subject: subj,
	})
	return v.rejection
}

// evaluateAll evaluates the restrictions in text until one of them decides (generic_checks).
func (c *checker) evaluateAll(text string, sc scope) verdict {
	sc.depth++
	if sc.depth > maxRestrictionDepth {
		c.recorder.explainCause(CauseInvalidConfig, sc.list.Parameter, "The restrictions form a loop.")
		return c.serverConfigError()
	}

	for _, parsed := range sc.list.Parse(text) {
		// A DISCARD action disables all further restrictions.
		if c.session.actions.discard {
			break
		}
		r := rule{
			Restriction: parsed,
			scope:       sc,
		}
		r.warnOnly = sc.warnOnly || parsed.WarnOnly
		v := c.evaluate(r)
		if v != dunno {
			return v
		}
		if c.session.defersEitherWay() {
			break
		}
	}
	return dunno
}

func (c *checker) evaluate(r rule) verdict {
	if r.LacksArgument() {
		c.recorder.explainCause(r.faultCause(), r.list.Parameter, "%s is not followed by type:name.", restrictionName(r.Name))
		return c.serverConfigError()
	}

	// Postfix ignores a restriction on the recipient before RCPT TO, even a removed one.
	isIgnored := r.Kind == restriction.Recipient && !c.session.sawRcptTo
	if c.service.Replacement(r.Name) != "" && !isIgnored {
		c.recorder.explainCause(r.faultCause(), r.list.Parameter, "%s was removed in Postfix 3.9.", restrictionName(r.Name))
		return c.serverConfigError()
	}

	switch r.Kind {
	case restriction.Generic:
		return c.evaluateGeneric(r)
	case restriction.Client:
		return c.evaluateClient(r)
	case restriction.Login:
		return c.evaluateLogin(r)
	case restriction.Helo:
		return c.evaluateHelo(r)
	case restriction.Sender:
		return c.evaluateSender(r)
	case restriction.Recipient:
		return c.evaluateRecipient(r)
	case restriction.Neutral:
		return dunno
	default:
		return c.evaluateClass(r)
	}
}

func (c *checker) evaluateGeneric(r rule) verdict {
	switch r.Name {
	case "permit":
		return permit
	case "reject":
		if c.wantedLogin {
			c.explain(r.scope, "The client has not logged in, so it reaches reject in %s.", r.list.Parameter)
		} else {
			c.explain(r.scope, "The message reaches reject in %s.", r.list.Parameter)
		}
		code := c.config.number("reject_code")
		return c.reject(r.scope, r.subject.Rejection(code, smtp.StatusNotAuthorized, "Access denied"))
	case "defer":
		c.explain(r.scope, "The message reaches defer in %s.", r.list.Parameter)
		code := c.config.number("defer_code")
		return c.reject(r.scope, r.subject.Rejection(code, smtp.StatusNotAccepting, "Try again later"))
	case "defer_if_permit":
		c.explain(r.scope, "The message reaches %s in %s.", restrictionName("defer_if_permit"), r.list.Parameter)
		deferral := r.subject.Rejection(smtp.CodeTryAgainLater, smtp.StatusPolicy, "defer_if_permit requested")
		c.session.requestDeferIfPermit(r.scope, c.refusal(deferral))
		return dunno
	case "defer_if_reject":
		c.explain(r.scope, "The message reaches %s in %s.", restrictionName("defer_if_reject"), r.list.Parameter)
		deferral := r.subject.Rejection(smtp.CodeTryAgainLater, smtp.StatusPolicy, "defer_if_reject requested")
		c.session.requestDeferIfReject(c.refusal(deferral))
		return dunno
	case "reject_plaintext_session":
		return c.skip(r, "it refuses a client that does not use TLS")
	default: // check_policy_service
		return c.skipExternal(r)
	}
}

// evaluateClass evaluates a name that is not built in, and so should be one of smtpd_restriction_classes. See
// RESTRICTION_CLASS_README.
func (c *checker) evaluateClass(r rule) verdict {
	if slices.Contains(c.config.words("smtpd_restriction_classes"), r.Spelling) {
		r.inTable = false
		return c.evaluateAll(c.config.value(r.Spelling), r.scope)
	}
	if c.service.MayHaveRestriction(r.Name) {
		c.recorder.markInconclusive()
		return c.skip(r, "postraft does not know this restriction")
	}
	c.recorder.explainCause(r.faultCause(), r.list.Parameter, "%q is neither an action nor a restriction.", r.Spelling)
	return c.serverConfigError()
}

// reject returns the verdict for a restriction that rejects the message, after warn_if_reject and defer_if_reject have
// been taken into account (smtpd_check_reject).
func (c *checker) reject(sc scope, reply *smtp.Reply) verdict {
	if sc.warnOnly {
		c.explain(sc, "Because of %s, Postfix only logs %q.", restrictionName("warn_if_reject"), reply)
		return dunno
	}
	if reply.IsPermanent() && c.session.deferIfReject != nil {
		return verdict{rejection: c.session.deferIfReject}
	}
	return verdict{rejection: c.refusal(reply)}
}

// serverConfigError returns the verdict for a restriction that Postfix cannot interpret. Unlike reject, it is not subject
// to warn_if_reject.
func (c *checker) serverConfigError() verdict {
	reply := smtp.NewReply(smtp.CodeLocalError, smtp.StatusConfigError, "Server configuration error")
	return verdict{rejection: c.refusal(reply)}
}

// lookupFailed returns the verdict for a table lookup that failed. Unlike reject, it is not subject to warn_if_reject.
func (c *checker) lookupFailed(subj smtp.Subject) verdict {
	return verdict{rejection: c.refusal(subj.LookupFailure())}
}

// skipUnspecified is like skip, for a restriction on something that the caller left open. A table that is out of order
// fails whatever that is.
func (c *checker) skipUnspecified(r rule, missing Input) verdict {
	needsNoDNS := r.Name == "check_client_access" || r.Name == "check_reverse_client_hostname_access" ||
		r.Name == "check_helo_access" || r.Name == "check_sender_access"
	if needsNoDNS && c.searcher.requireUsableTable(r.list.Parameter, r.Argument) != nil {
		return c.accessTableFailed(r)
	}
	c.recorder.skip(condition{
		parameter: r.list.Parameter,
		check:     r.Name,
		reason:    reasonsForMissing[missing],
		needs:     missing,
		onlyWarns: r.onlyWarns(),
	})
	return dunno
}

// skip records a restriction that cannot be evaluated, without making the outcome uncertain. It returns dunno.
func (c *checker) skip(r rule, reason string) verdict {
	c.recorder.skip(condition{
		parameter: r.list.Parameter,
		check:     r.Name,
		reason:    reason,
		onlyWarns: r.onlyWarns(),
	})
	return dunno
}

// skipExternal records a restriction that needs the DNS or another server, and notes how it could change the outcome.
// It returns dunno.
func (c *checker) skipExternal(r rule) verdict {
	// The address of a policy service is shown. The domain of a DNS list is not, because it may contain an account key.
	check := r.Name
	reason := "it depends on the DNS"
	switch {
	case r.Name == "check_policy_service":
		check += " " + r.Argument
		reason = "a policy service decides"
	case strings.HasPrefix(r.Name, "reject_unverified_"):
		reason = "it verifies the address with its mail server"
	}
	c.recorder.skip(condition{
		parameter: r.list.Parameter,
		check:     check,
		reason:    reason,
		onlyWarns: r.onlyWarns(),
	})

	// A permit_* restriction can only permit, a reject_* restriction can only reject, and a check_* can do either.
	canPermit := !strings.HasPrefix(r.Name, "reject_")
	canReject := !strings.HasPrefix(r.Name, "permit_") && !r.warnOnly
	if canPermit {
		c.mayHavePermitted = true
	}
	if canReject {
		c.recorder.markMayReject()
	}
	return dunno
}

func (c *checker) explain(sc scope, format string, args ...any) {
	c.recorder.explain(sc.list.Parameter, format, args...)
}
