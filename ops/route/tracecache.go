package route

// An audit traces thousands of addresses through one configuration. Setting up the daemons and parsing their lists would cost more than
// following the addresses, so consecutive traces can share that work.
//
// Invariant: nothing that depends on a message or on the content of a table passes from one trace to the next.

// A traceCache has what the copies of one Tracer share.
type traceCache struct {
	lists map[listID]*listIndex

	// spare is a finished trace whose daemons can be used again. It is nil while that trace runs, so a Lookup may start another one.
	spare *trace
}

// WithListCache returns a tracer that reads each list, such as mydestination, only once. Unlike other tracers, it and its copies are not
// safe for concurrent use, and do not notice when the file of a list changes.
func (tracer Tracer) WithListCache() Tracer {
	tracer.cache = &traceCache{lists: map[listID]*listIndex{}}
	return tracer
}

// beginTrace returns the trace for one message. The caller should call end when it has the result.
func beginTrace(tracer Tracer, env envelope) *trace {
	if tracer.cache == nil {
		tracer = tracer.WithListCache()
	}
	t := tracer.cache.spare
	tracer.cache.spare = nil
	if t == nil || !tracer.tablesOnly || t.tracer.Config != tracer.Config {
		t = newTrace()
	}
	t.reset(tracer, env)
	return t
}

// beginTableTrace is beginTrace for a caller that is concerned only with the content of the tables.
func beginTableTrace(tracer Tracer) *trace {
	tracer.tablesOnly = true
	return beginTrace(tracer, envelope{})
}

// end offers a trace to the next caller. The daemons of a full trace remember which tables exist, so such a trace is not kept.
func (t *trace) end() {
	if t.tracer.tablesOnly {
		t.tracer.cache.spare = t
	}
}
