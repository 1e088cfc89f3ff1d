package route

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/route/internal/local"
)

// accountTable is the table that answers like getpwnam(3).
const accountTable = "unix:passwd.byname"

// deliverLocal models local(8). Package local decides what the daemon does, and this function follows the copies.
func (a *agent) deliverLocal(d delivery) []Destination {
	a.recorder.explain(d.parameter, "Mail for %s goes to local(8).", d.address)
	system := &localSystem{agent: a}
	actions := local.Deliver(system, local.Request{
		Transport:   d.transport,
		Sender:      a.message.sender,
		Recipient:   d.address,
		DeliveredTo: a.message.deliveredTo,
	})
	if a.recorder.aborted() {
		return nil
	}

	var destinations []Destination
	var forwarded []local.Action
	for _, action := range actions {
		if action.Kind == local.Forwarded {
			forwarded = append(forwarded, action)
		} else {
			destinations = append(destinations, a.followLocal(d, action, system.failure)...)
		}
	}

	// local(8) submits the forwarded copies only when it has nothing left to retry.
	if slices.ContainsFunc(destinations, func(dest Destination) bool { return dest.Status == StatusDeferred }) {
		return destinations
	}
	return append(destinations, a.forward(d, forwarded)...)
}

// followLocal returns the destinations for an action other than forwarding. lookupFailure explains a failed lookup.
func (a *agent) followLocal(d delivery, action local.Action, lookupFailure finding) []Destination {
	d.address = action.Address
	why := newFinding("", action.ReasonFormat+".", action.ReasonArgs...)

	switch action.Kind {
	case local.Delivered:
		dest := delivered(d, action.Reason())
		dest.File = action.File
		return []Destination{dest}
	case local.Passed:
		transport, nexthop, _ := strings.Cut(action.Transport, ":")
		if transport != d.transport {
			d.destination = destination{
				transport: transport,
				nexthop:   cmp.Or(nexthop, d.nexthop),
			}
			d.toFilter = false
			return a.pass(d)
		}
		why = newFinding("", "local(8) passes mail for %s to itself.", d.address)
		why.cause = CauseMailLoop
		return sameFate([]delivery{d}, StatusDeferred, why)
	case local.Discarded:
		why.cause = CauseDiscarded
		return sameFate([]delivery{d}, StatusDelivered, why)
	case local.LookupFailed:
		why.cause = CauseLookupFailure
		if action.ReasonFormat == "" {
			why = lookupFailure
		}
		return sameFate([]delivery{d}, StatusDeferred, why)
	case local.Unreadable:
		a.recorder.unreadable = true
		return sameFate([]delivery{d}, StatusUnknown, why)
	case local.UnknownUser:
		why.cause = CauseUnknownRecipient
	case local.Looped:
		why.cause = CauseAliasLoop
	}
	a.recorder.record(Step{}, why)
	return []Destination{a.bounced(d, why)}
}

// pass hands a recipient to another delivery agent, without the queue manager (deliver_pass.c).
func (a *agent) pass(d delivery) []Destination {
	msg := a.message
	msg.passes = append(slices.Clip(msg.passes), pass{service: a.service})
	if len(msg.passes) > maxPasses {
		a.recorder.explainCause(CauseMailLoop, "", "The delivery agents pass mail for %s to each other.", d.address)
		return []Destination{deferred(d, a.recorder.finding)}
	}
	return a.trace.runAgent(msg, []delivery{d})
}

// forward submits one new message for each combination of sender and Delivered-To: header (forward.c).
func (a *agent) forward(d delivery, actions []local.Action) []Destination {
	var destinations []Destination
	for len(actions) > 0 {
		first := actions[0]
		msg := message{
			sender:      first.Sender,
			deliveredTo: append(slices.Clip(a.message.deliveredTo), a.config.fold(first.DeliveredTo)),
			passes:      append(slices.Clip(a.message.passes), pass{service: a.service}),
		}
		var others []local.Action
		for _, action := range actions {
			if action.Sender == first.Sender && action.DeliveredTo == first.DeliveredTo {
				msg.recipients = append(msg.recipients, recipient{address: action.Address})
			} else {
				others = append(others, action)
			}
		}
		destinations = append(destinations, a.submitForward(d, msg)...)
		actions = others
	}
	return destinations
}

// submitForward follows one forwarded message. Such a message gets neither automatic BCC recipients nor a content filter.
func (a *agent) submitForward(d delivery, msg message) []Destination {
	if len(msg.passes) > maxPasses {
		a.recorder.explainCause(CauseMailLoop, "hopcount_limit", "Mail for %s is forwarded in a loop.", d.address)
		return []Destination{a.bounced(d, a.recorder.finding)}
	}

	request := cleanupRequest{
		hasSender:   a.trace.hasSender,
		isForwarded: true,
	}
	file, failure := a.trace.submit(a.service.Cleanup(), request, msg)
	if failure != nil {
		return sameFate([]delivery{d}, StatusDeferred, failure.finding)
	}
	_, destinations := a.trace.deliver(receipt{file: file})
	return destinations
}

// A localSystem implements local.System with the services of a trace.
type localSystem struct {
	agent   *agent
	failure finding // of the last lookup that failed
}

func (s *localSystem) Parameter(name string) string {
	return s.agent.config.value(name)
}

func (s *localSystem) HasWord(name, word string) bool {
	return s.agent.config.hasWord(name, word)
}

func (s *localSystem) Fold(address string) string {
	return s.agent.config.fold(address)
}

func (s *localSystem) SplitExtension(localPart string) (user, extension string) {
	return splitExtension(s.agent.config, localPart)
}

func (s *localSystem) Standardize(address string) string {
	// Most members of a local alias have no domain, which is not worth a step each.
	unmute := s.agent.recorder.mute()
	defer unmute()
	return s.agent.rewriter.standardize(address)
}

func (s *localSystem) StandardizeMember(member dict.Recipient) string {
	unmute := s.agent.recorder.mute()
	defer unmute()
	return s.agent.rewriter.standardizeMember(member)
}

func (s *localSystem) Explain(parameter, format string, args ...any) {
	s.agent.recorder.explain(parameter, format, args...)
}

func (s *localSystem) Assume(sentence string) {
	s.agent.recorder.assume(sentence)
}

func (s *localSystem) Find(parameter, key string) (value string, found bool, err error) {
	format := "For the local name %[1]s the table says %[2]s."
	if parameter == "alias_maps" {
		format = "%[1]s is a local alias for %[2]s."
	}
	m, err := s.agent.searcher.findVisible(search{
		parameter:   parameter,
		tables:      s.agent.config.words(parameter),
		keys:        []lookupKey{fullKey(key)},
		noRegSub:    true,
		matchFormat: format,
		subject:     key,
	})
	return m.value, m.found, s.note(err)
}

func (s *localSystem) Account(user string) (home string, found bool, err error) {
	unmute := s.agent.recorder.mute()
	defer unmute()
	m, err := s.agent.searcher.find(search{
		kind:   existenceSearch,
		tables: []string{accountTable},
		keys:   []lookupKey{fullKey(user)},
	})
	return m.home, m.found, s.note(err)
}

func (s *localSystem) Resolve(address string) (resolved, transport string, err error) {
	// local(8) resolves an address only to see whether it is its own. The queue manager decides about the others.
	unmute := s.agent.recorder.mute()
	defer unmute()
	dest, err := s.agent.resolver.resolve(address, "")
	if dest.malformed {
		return address, "", nil
	}
	return dest.resolved, dest.transport, s.note(err)
}

func (s *localSystem) ReadRecipients(path string) ([]byte, error) {
	read := s.agent.trace.tracer.ReadRecipients
	if read == nil {
		return nil, errors.New("the caller may not read " + path)
	}
	text, err := read(path)
	s.agent.trace.tables.charge(len(text))
	return text, err
}

// note remembers the explanation of a failed lookup, and returns its error.
func (s *localSystem) note(err error) error {
	if err != nil {
		s.failure = s.agent.recorder.finding
	}
	return err
}
