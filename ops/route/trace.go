package route

import "fmt"

// Postfix describes the Postfix instance that receives the message. Trace does not modify it.
type Postfix struct {
	// Service names the SMTP service in Result.Assumes.
	Service string

	// Parameters holds every main.cf parameter, including defaults, with $name references expanded.
	Parameters map[string]string

	// Overridden maps each parameter whose value differs between the daemons to a master.cf service that overrides it
	// with -o. If the trace depends on such a parameter, its outcome is Unknown.
	Overridden map[string]string

	// Transports lists the master.cf services of type unix. If it is nil, every transport is assumed to exist.
	Transports []string

	// Screened is true if postscreen(8) receives connections before the SMTP server does.
	Screened bool

	// Lookup looks up one key in one table. An error that wraps dict.ErrRetry means that the lookup would fail in
	// Postfix too. Any other error means that Postfix's result is unknown, and aborts the trace.
	Lookup func(Query) (Answer, error)

	// ReadFile reads a file that is named in myorigin or in a list such as mydestination.
	ReadFile func(path string) ([]byte, error)

	// Hidden reports whether the caller may not see a key of a table. The Result then contains neither the key nor its
	// value. If Hidden is nil, every key is visible.
	Hidden func(table, key string) bool

	// Foreign reports whether the caller may learn nothing about an address. The trace does not follow such an address.
	// If Foreign is nil, every address is followed.
	Foreign func(address string) bool
}

// Trace predicts what p would do with m. It calls the functions in p only from the calling goroutine.
//
// The only error is one that wraps dict.ErrBadSource, for a Mail that no client could send. Problems with the
// configuration or the tables are reported in the Result.
func Trace(p Postfix, m Mail) (Result, error) {
	env, err := parseEnvelope(m)
	if err != nil {
		return Result{}, err
	}

	svc := newServices(p, env)
	disp := followMessage(svc, p, env)

	result := newResult(disp, svc.recorder)
	result.Address = m.To
	result.Assumes = describeAssumptions(p, m)
	return result, nil
}

// followMessage passes a message through the Postfix daemons until one rejects it or every recipient has a transport.
func followMessage(svc *services, p Postfix, env envelope) disposition {
	server := newSMTPServer(svc, env, p.Screened)
	if !server.canStart() {
		return disposition{serverDown: true}
	}

	actions, rejection := server.receive()
	if rejection != nil {
		return rejectedWith(rejection, svc.config)
	}

	file, rejection := newCleanup(svc, env, actions).enqueue()
	if rejection != nil {
		return rejectedWith(rejection, svc.config)
	}
	if actions.discard {
		return disposition{discarded: true}
	}

	qmgr := newQueueManager(svc, p.Transports)
	return disposition{
		held:       actions.hold,
		deliveries: qmgr.route(file),
	}
}

// rejectedWith returns the disposition of a rejected message. With soft_bounce, every rejection is temporary.
func rejectedWith(rejection *reply, cfg *config) disposition {
	if rejection.isPermanent() && cfg.enabled("soft_bounce") {
		rejection = rejection.asTemporary()
	}
	return disposition{rejection: rejection}
}

// describeAssumptions returns the sentence for Result.Assumes.
func describeAssumptions(p Postfix, m Mail) string {
	client := "a client outside mynetworks"
	if m.Client != "" {
		client = "a client at " + m.Client
	}
	return fmt.Sprintf("The mail comes to %s from %s that has not logged in.", p.Service, client)
}

// services bundles what the daemon models have in common, as Postfix's libraries and trivial-rewrite(8) do for the real
// daemons. Each trace has its own set, which is not safe for concurrent use.
type services struct {
	recorder *recorder
	config   *config
	privacy  *privacy
	searcher *searcher
	lists    *listMatcher
	finder   *addressFinder
	rewriter *rewriter
	resolver *resolver
}

// newServices builds the services for one trace, in dependency order.
func newServices(p Postfix, env envelope) *services {
	s := &services{recorder: newRecorder()}
	s.config = &config{
		recorder:   s.recorder,
		parameters: p.Parameters,
		overridden: p.Overridden,
		readFile:   p.ReadFile,
	}
	s.privacy = &privacy{
		recorder: s.recorder,
		hidden:   p.Hidden,
		foreign:  p.Foreign,
	}
	s.searcher = &searcher{
		recorder: s.recorder,
		privacy:  s.privacy,
		tables:   newTableReader(s.recorder, p.Lookup),
	}
	s.lists = &listMatcher{
		recorder: s.recorder,
		config:   s.config,
		searcher: s.searcher,
	}
	s.finder = &addressFinder{
		config:   s.config,
		privacy:  s.privacy,
		searcher: s.searcher,
		lists:    s.lists,
	}
	s.rewriter = &rewriter{
		recorder: s.recorder,
		config:   s.config,
	}
	s.resolver = &resolver{
		recorder:  s.recorder,
		config:    s.config,
		searcher:  s.searcher,
		lists:     s.lists,
		finder:    s.finder,
		hasSender: env.hasSender,
	}
	return s
}
