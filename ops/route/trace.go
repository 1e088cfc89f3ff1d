package route

import (
	"fmt"
	"slices"
	"strings"

	"postraft/ops/route/conf"
	"postraft/ops/route/internal/local"
	"postraft/ops/route/internal/smtp"
)

// anyService stands in Result.Assumes for a service that master.cf does not name.
const anyService = "the Postfix"

// ErrUnsafeFile is the error of Tracer.ReadRecipients for a file that local(8) refuses, because it is not a regular file
// or anybody may write to it.
var ErrUnsafeFile = local.ErrUnsafeFile

// A Tracer traces messages through one Postfix instance. It keeps no state, so it is safe for concurrent use if its
// functions are. Config and Lookup are required.
type Tracer struct {
	Config *conf.Config

	// Lookup looks up one key in one table. An error that wraps dict.ErrRetry means that the lookup would fail in
	// Postfix too. Any other error means that Postfix's result is unknown.
	Lookup func(Query) (Answer, error)

	// Exists reports whether a table exists. Without it, a missing table is noticed only by a lookup.
	Exists conf.ExistsFunc

	// ReadFile reads a file that is named in myorigin or in a list such as mydestination.
	ReadFile func(path string) ([]byte, error)

	// ReadRecipients reads an :include: or .forward file. It returns fs.ErrNotExist or ErrUnsafeFile if local(8) cannot use
	// the file either. If ReadRecipients is nil, no such file is read.
	ReadRecipients func(path string) ([]byte, error)

	// Hidden reports whether the caller may not see a key of a table. The Result then contains neither the key nor its
	// value, and no problems of the configuration. If Hidden is nil, everything is visible.
	Hidden func(table, key string) bool

	// Foreign reports whether the caller may learn nothing about an address. The trace does not follow such an address.
	// If Foreign is nil, every address is followed.
	Foreign func(address string) bool

	// MayHaveMissedDomain answers the defer lookup (package stale) for a recipient. If it is nil, that lookup finds nothing, as on a relay
	// whose lists of domains are current.
	MayHaveMissedDomain func(recipient string) bool

	cache      *traceCache // see WithListCache; if it is nil, each trace has its own
	tablesOnly bool        // see TraceTables
}

// Trace predicts what Postfix would do with m. It calls the functions of the Tracer only from the calling goroutine.
//
// The only error is one that wraps dict.ErrBadSource, for a Mail that no client could send. Problems with the
// configuration or the tables are reported in the Result.
func (tracer Tracer) Trace(m Mail) (Result, error) {
	env, err := parseEnvelope(m)
	if err != nil {
		return Result{}, err
	}

	listener := tracer.Config.Listener(conf.Client{
		Addr:    env.client.addr,
		Service: strings.TrimSpace(m.Service),
		LogsIn:  env.login != "",
	})
	t := beginTrace(tracer, env)
	defer t.end()
	disp := t.follow(listener, env)

	result := newResult(disp, t.recorder)
	result.Address = m.To
	result.Assumes = t.describeAssumptions(listener, env)
	if listener.Service != nil {
		result.Service = listener.Service.String()
	}
	return result, nil
}

// A trace is the state of one call of Tracer.Trace. It is not safe for concurrent use.
type trace struct {
	tracer    Tracer
	hasSender bool // the caller specified a sender

	recorder *recorder
	privacy  *privacy
	tables   *tableReader
	files    *fileReader
	daemons  map[*conf.Service]*services
}

// newTrace returns a trace that is ready for reset.
func newTrace() *trace {
	rec := &recorder{}
	return &trace{
		recorder: rec,
		privacy:  &privacy{recorder: rec},
		tables:   newTableReader(rec),
		files:    newFileReader(nil),
		daemons:  make(map[*conf.Service]*services),
	}
}

// reset prepares a trace for a message. It keeps only the daemons, and what they have derived from the configuration.
func (t *trace) reset(tracer Tracer, env envelope) {
	t.tracer = tracer
	t.hasSender = env.hasSender
	t.recorder.reset(tracer.tablesOnly)
	t.privacy.hidden = tracer.Hidden
	t.privacy.foreign = tracer.Foreign
	t.tables.reset(tracer.Lookup)
	*t.files = *newFileReader(tracer.ReadFile)
	for _, daemon := range t.daemons {
		daemon.resolver.hasSender = env.hasSender
		daemon.searcher.mayHaveMissedDomain = tracer.MayHaveMissedDomain
	}
}

// follow passes a message through the Postfix daemons until one rejects it or every copy has a destination.
func (t *trace) follow(listener conf.Listener, env envelope) disposition {
	refusal := t.start(t.tracer.Config.Master())
	if refusal != nil {
		return disposition{rejection: refusal}
	}
	if listener.Problem != nil {
		t.report(*listener.Problem)
		return disposition{rejection: t.stoppedBy(*listener.Problem)}
	}

	msg := message{
		sender:     env.sender,
		recipients: []recipient{{address: env.recipient}},
	}
	received := t.receive(listener.Service, env.peer, msg)
	if len(received.rejections) > 0 {
		return disposition{rejection: received.rejections[0].rejection}
	}

	disp := disposition{
		discarded: received.discarded,
		held:      received.file.held,
	}
	disp.recipients, disp.destinations = t.deliver(received)
	return disp
}

// start records the problems of a service. If one of them keeps the daemon from starting, it returns the rejection that
// a client experiences, which has no reply.
func (t *trace) start(service *conf.Service) *rejection {
	if t.tracer.tablesOnly {
		return nil
	}
	daemon := t.daemon(service)
	if !daemon.started {
		daemon.started = true
		problems := service.Check(t.tracer.Exists)
		t.report(problems...)
		fatal := slices.IndexFunc(problems, func(p conf.Problem) bool { return p.Fatal })
		if fatal >= 0 {
			daemon.failure = &problems[fatal]
		}
	}

	if daemon.failure == nil {
		return nil
	}
	problem := *daemon.failure
	if service.Command() != "" {
		problem.Message = fmt.Sprintf("%s(8) cannot start, because %s", service.Command(), problem.Message)
	}
	return t.stoppedBy(problem)
}

// report adds problems to the Result, if the caller may see them.
func (t *trace) report(problems ...conf.Problem) {
	if !t.tracer.tablesOnly && !t.privacy.isRestricted() {
		t.recorder.problems = conf.AddProblems(t.recorder.problems, problems)
	}
}

// stoppedBy returns the rejection for a client that gets no reply because of a problem.
func (t *trace) stoppedBy(problem conf.Problem) *rejection {
	t.recorder.explainCause(Cause(problem.Kind), "", "%s.", t.privacy.describe(problem))
	return &rejection{finding: t.recorder.finding}
}

func (t *trace) describeAssumptions(listener conf.Listener, env envelope) string {
	cfg := t.tracer.Config
	service := anyService
	if listener.Service != nil && cfg.HasMasterCF() {
		service = "the service " + listener.Service.String()
	}
	if cfg.Dir() != "" {
		service += " of " + cfg.Dir()
	}

	from := env.peer.describe()
	if listener.Service != nil && listener.Service.Command() == "pickup" {
		from = "a program on this host"
	}
	sentences := []string{"The message comes to " + service + " from " + from + "."}
	if listener.Forwarded {
		sentences = append(sentences, "A proxy on this host forwards the connection.")
	}
	return strings.Join(append(sentences, t.recorder.assumptions...), " ")
}

// services bundles what the daemon models have in common, as Postfix's libraries and trivial-rewrite(8) do for the real
// daemons. Each service of master.cf has its own set, because its -o options may change any parameter.
type services struct {
	service  *conf.Service
	recorder *recorder
	config   *config
	privacy  *privacy
	searcher *searcher
	lists    *listMatcher
	finder   *addressFinder
	rewriter *rewriter // with the configuration of the daemon's trivial-rewrite(8) service
	resolver *resolver // likewise

	started bool
	failure *conf.Problem // why the daemon does not start; nil if it does
}

// refusal returns a rejection with a reply. Its reason is the step that has just been recorded.
func (s *services) refusal(reply *smtp.Reply) *rejection {
	return &rejection{
		reply:   reply,
		finding: s.recorder.finding,
	}
}

// daemon returns the services for one service of master.cf, which it builds in dependency order.
func (t *trace) daemon(service *conf.Service) *services {
	s, ok := t.daemons[service]
	if ok {
		return s
	}

	s = &services{
		service:  service,
		recorder: t.recorder,
		privacy:  t.privacy,
	}
	s.config = &config{
		recorder: t.recorder,
		service:  service,
		files:    t.files,
		split:    make(map[string][]string),
	}
	s.searcher = &searcher{
		recorder:      t.recorder,
		privacy:       t.privacy,
		tables:        t.tables,
		service:       service,
		exists:        t.tracer.Exists,
		tableProblems: make(map[conf.TableUse]*conf.Problem),
		ignoreFaults:  t.tracer.tablesOnly,

		mayHaveMissedDomain: t.tracer.MayHaveMissedDomain,
	}
	s.lists = &listMatcher{
		recorder: t.recorder,
		config:   s.config,
		searcher: s.searcher,
		instance: t.tracer.Config,
		parsed:   t.tracer.cache.lists,
	}
	s.finder = &addressFinder{
		config:   s.config,
		privacy:  t.privacy,
		searcher: s.searcher,
		lists:    s.lists,
	}
	s.rewriter = &rewriter{
		recorder: t.recorder,
		config:   s.config,
		lists:    s.lists,
	}
	s.resolver = &resolver{
		recorder:  t.recorder,
		config:    s.config,
		searcher:  s.searcher,
		lists:     s.lists,
		finder:    s.finder,
		rewriter:  s.rewriter,
		hasSender: t.hasSender,
	}
	t.daemons[service] = s

	// Only trivial-rewrite(8) rewrites and resolves addresses itself.
	if service.Command() != "trivial-rewrite" {
		rewrite := t.daemon(service.Rewrite())
		s.rewriter = rewrite.rewriter
		s.resolver = rewrite.resolver
	}
	return s
}
