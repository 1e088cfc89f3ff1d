package route

import (
	"strings"

	"postraft/dict"
	"postraft/ops/postfix/parameter"
	"postraft/ops/route/internal/smtp"
)

const postscreenAccessList = "postscreen_access_list"

// A listing is what postscreen_access_list says about a client.
type listing int

const (
	notListed   listing = iota
	allowlisted         // the client bypasses all tests
	denylisted
	listFailed // the rest of the list is ignored
)

// A postscreen models postscreen(8), which decides whether a client may talk to smtpd(8). See POSTSCREEN_README.
type postscreen struct {
	*services // the recorder, config and other services of the trace
}

// screen returns the rejection of a client on the denylist, or nil. It records the tests that another client must pass.
func (p *postscreen) screen(client smtpClient) *rejection {
	actionParameter := parameter.NameIn(p.config.value("mail_version"), "postscreen_denylist_action")

	result := notListed
	if client.specified() {
		result = p.evaluate(p.config.value(postscreenAccessList), client, false)
	} else if p.enforces(actionParameter) && p.config.value(postscreenAccessList) != "permit_mynetworks" {
		p.recorder.skip(condition{
			parameter: postscreenAccessList,
			check:     "postscreen",
			reason:    reasonsForMissing[InputClient],
			needs:     InputClient,
		})
	}

	switch {
	case result == allowlisted:
		p.recorder.explain(postscreenAccessList, "%s bypasses the tests of postscreen(8).", client.addr)
		return nil
	case result == denylisted && p.enforces(actionParameter):
		p.recorder.explain(actionParameter, "%s is on the denylist in %s.", client.addr, postscreenAccessList)
		return p.finish(p.reject(actionParameter), client)
	}
	p.skipTests(client)
	return nil
}

// evaluate evaluates the access list, or the value that one of its tables gives (server_acl.c).
func (p *postscreen) evaluate(list string, client smtpClient, isTableValue bool) listing {
	for _, word := range dict.Words(list) {
		var result listing
		switch strings.ToLower(word) {
		case "permit":
			result = allowlisted
		case "reject":
			result = denylisted
		case "dunno":
			return notListed
		case "permit_mynetworks":
			result = p.evaluateMynetworks(client)
		default:
			if isTableValue || !strings.Contains(word, ":") {
				return listFailed
			}
			result = p.evaluateTable(word, client)
		}
		if result != notListed {
			return result
		}
	}
	return notListed
}

// evaluateMynetworks evaluates permit_mynetworks. postscreen(8) does not look up the client's name.
func (p *postscreen) evaluateMynetworks(client smtpClient) listing {
	listed, err := p.lists.containsClient("mynetworks", smtpClient{addr: client.addr})
	switch {
	case err != nil:
		return listFailed
	case listed:
		return allowlisted
	default:
		return notListed
	}
}

// evaluateTable looks up the client's IP address, and evaluates the result.
func (p *postscreen) evaluateTable(table string, client smtpClient) listing {
	address := client.addr.String()
	m, err := p.searcher.findVisible(search{
		parameter:     postscreenAccessList,
		conditionName: "postscreen",
		tables:        []string{table},
		keys:          []lookupKey{fullKey(address)},
		matchFormat:   "For the client %[1]s the table says %[2]q.",
		subject:       address,
	})
	if err != nil {
		return listFailed
	}
	return p.evaluate(m.value, client, true)
}

// enforces reports whether the action in a parameter refuses a client.
func (p *postscreen) enforces(parameter string) bool {
	return p.config.hasWord(parameter, "enforce") || p.config.hasWord(parameter, "drop")
}

func (p *postscreen) reject(actionParameter string) *rejection {
	code := smtp.CodeMailboxUnavailable
	if p.config.hasWord(actionParameter, "drop") {
		code = smtp.CodeClosingPermanently
	}
	return p.refusal(smtp.NewReply(code, smtp.StatusNotAccepting, "Service currently unavailable"))
}

// skipTests records the tests that can refuse a client.
func (p *postscreen) skipTests(client smtpClient) {
	if p.config.isSet("postscreen_greet_banner") && p.enforces("postscreen_greet_action") {
		p.skipTest("postscreen_greet_action", "it refuses a client that talks before the greeting")
	}

	affectsAnyClient := false
	if p.config.isSet("postscreen_dnsbl_sites") && p.enforces("postscreen_dnsbl_action") {
		p.skipTest("postscreen_dnsbl_sites", "it asks DNS lists about the client")
		affectsAnyClient = true
	}
	for _, test := range []string{"pipelining", "non_smtp_command", "bare_newline"} {
		parameter := "postscreen_" + test + "_enable"
		if p.config.enabled(parameter) {
			p.skipTest(parameter, "this test defers the first attempt of a client that postscreen has not seen recently")
			affectsAnyClient = true
		}
	}
	if affectsAnyClient && client.specified() {
		p.recorder.markMayReject()
	}
}

func (p *postscreen) skipTest(parameter, reason string) {
	p.recorder.skip(condition{
		parameter: parameter,
		check:     "postscreen",
		reason:    reason,
	})
}
