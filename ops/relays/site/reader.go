package site

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"postraft/ops/relays/mta"
	"postraft/ops/route"
)

const (
	// maxLookups is the number of lookups in one request.
	maxLookups = 5000

	// A relay that takes longer than askTimeout, plus timePerLookup for each lookup, is passed over.
	askTimeout    = 1500 * time.Millisecond
	timePerLookup = 20 * time.Millisecond

	// maxRemembered is how many answers a Reader keeps from one Batch to the next.
	maxRemembered = 200_000
)

// A Reader reads the tables and files of some equal instances. It serves one request, and is not safe for concurrent use.
type Reader struct {
	ctx     context.Context
	site    *Site
	members []*Member // the first stands for all
	untried []*Member // in the order in which they are asked

	// own is not nil once it is the turn of this node, which then needs no requests.
	own *mta.Instance

	answers    map[route.Query]lookupAnswer
	pending    map[route.Query]bool // reported as missing without a lookup; see Batch
	isBatching bool
	exists     map[string]bool
	files      map[string]answer
}

// Open returns a reader whose requests end with ctx. The caller must close it.
func (v *View) Open(ctx context.Context, members ...*Member) *Reader {
	return &Reader{
		ctx:     ctx,
		site:    v.site,
		members: members,
		untried: slices.DeleteFunc(slices.Clone(members), func(member *Member) bool { return !member.IsAlive }),
		answers: map[route.Query]lookupAnswer{},
		pending: map[route.Query]bool{},
		exists:  map[string]bool{},
		files:   map[string]answer{},
	}
}

// Close releases the resources of the reader.
func (r *Reader) Close() {
	if r.own != nil {
		r.own.Close()
	}
}

// Tracer returns a tracer for everything but the raft tables.
func (r *Reader) Tracer() route.Tracer {
	return route.Tracer{
		Config:         r.members[0].Config,
		Lookup:         r.lookup,
		Exists:         r.tableExists,
		ReadFile:       r.readFile,
		ReadRecipients: r.readFile,
	}
}

// Batch calls work until all its lookups have had real answers. Only the results of the last call count.
//
// Within Batch, a key that has not been asked for yet is missing. All such keys then go into one request, and work is called again.
func (r *Reader) Batch(work func()) {
	if len(r.answers) > maxRemembered {
		clear(r.answers)
	}
	r.isBatching = true
	defer func() { r.isBatching = false }()
	for {
		work()
		if len(r.pending) == 0 {
			return
		}
		for queries := range slices.Chunk(slices.Collect(maps.Keys(r.pending)), maxLookups) {
			r.fetch(queries)
		}
		clear(r.pending)
	}
}

func (r *Reader) lookup(query route.Query) (route.Answer, error) {
	known, isKnown := r.answers[query]
	switch {
	case isKnown:
	case len(r.untried) == 0:
		return route.Answer{}, r.unreachable()
	case r.isBatching:
		r.pending[query] = true
	default:
		r.fetch([]route.Query{query})
		known = r.answers[query]
	}
	return known.Answer, known.Failure.err()
}

// fetch adds the answers to some queries to those that are known.
func (r *Reader) fetch(queries []route.Query) {
	reply, err := r.ask(request{Lookups: queries})
	for i, query := range queries {
		if err != nil || i >= len(reply.Lookups) {
			r.answers[query] = lookupAnswer{Failure: failureOf(r.unreachable())}
		} else {
			r.answers[query] = reply.Lookups[i]
		}
	}
}

// tableExists assumes that a table exists if no relay answers.
func (r *Reader) tableExists(table string) bool {
	exists, isKnown := r.exists[table]
	if !isKnown {
		reply, err := r.ask(request{Exists: table})
		exists = err != nil || reply.Exists
		r.exists[table] = exists
	}
	return exists
}

func (r *Reader) readFile(path string) ([]byte, error) {
	if text, isInProfile := r.members[0].files[path]; isInProfile {
		return []byte(text), nil
	}
	reply, known := r.files[path]
	if !known {
		var err error
		if reply, err = r.ask(request{File: path}); err != nil {
			return nil, err
		}
		r.files[path] = reply
	}
	return reply.File, reply.Failure.err()
}

// Addresses returns some keys of a table that are addresses in the given domains. No domains means any.
func (r *Reader) Addresses(table string, domains []string) ([]string, error) {
	reply, err := r.ask(request{Addresses: table, Domains: domains})
	if err != nil {
		return nil, err
	}
	return reply.Addresses, reply.Failure.err()
}

// Keys returns the keys of a table that is a file, or is compiled from one. Beside an error, it may return some of them.
func (r *Reader) Keys(table string) ([]string, error) {
	reply, err := r.ask(request{Addresses: table, AllKeys: true})
	if err != nil {
		return nil, err
	}
	return reply.Addresses, reply.Failure.err()
}

// ask sends a request to the first member that answers.
func (r *Reader) ask(req request) (answer, error) {
	for len(r.untried) > 0 && r.ctx.Err() == nil {
		reply, err := r.askMember(r.untried[0], req)
		if err == nil {
			return reply, nil
		}
		r.untried = r.untried[1:]
	}
	return answer{}, r.unreachable()
}

func (r *Reader) askMember(member *Member, req request) (answer, error) {
	req = req.translate(r.members[0], member)
	if member.ID != r.site.config.Node.ID() {
		ctx, cancel := context.WithTimeout(r.ctx, askTimeout+time.Duration(len(req.Lookups))*timePerLookup)
		defer cancel()
		return r.site.ask(ctx, member.ID, req)
	}
	if r.own == nil {
		own, err := r.site.config.Postfix.LastGoodIn(r.ctx, req.Dir)
		if err != nil {
			return answer{}, err
		}
		r.own = own
	}
	return answerAbout(r.ctx, r.own, req), nil
}

// translate returns a request about one member of a group as it applies to another, whose files may be in other directories.
func (req request) translate(from, to *Member) request {
	req.Dir = to.Config.Dir()
	var pairs []string
	// A profile has config_directory only as its Dir.
	if from.Config.Dir() != to.Config.Dir() {
		pairs = append(pairs, from.Config.Dir(), to.Config.Dir())
	}
	for _, parameter := range []string{"queue_directory", "data_directory"} {
		if dir := from.Config.Value(parameter); dir != to.Config.Value(parameter) && dir != "" {
			pairs = append(pairs, dir, to.Config.Value(parameter))
		}
	}
	if len(pairs) == 0 {
		return req
	}
	replace := strings.NewReplacer(pairs...).Replace
	req.Exists = replace(req.Exists)
	req.File = replace(req.File)
	req.Addresses = replace(req.Addresses)
	req.Lookups = slices.Clone(req.Lookups)
	for i := range req.Lookups {
		req.Lookups[i].Table = replace(req.Lookups[i].Table)
	}
	return req
}

func (r *Reader) unreachable() error {
	if r.ctx.Err() != nil {
		return errors.New("the lookup timed out")
	}
	var names []string
	for _, member := range r.members {
		names = append(names, member.Name)
	}
	return fmt.Errorf("it exists only on %s, which did not answer", strings.Join(slices.Compact(names), ", "))
}
