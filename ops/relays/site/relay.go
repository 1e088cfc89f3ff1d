package site

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"postraft/cluster"
	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/relays/mta"
	"postraft/ops/route"
	"postraft/ops/route/conf"
)

// This file answers the questions of other nodes about this host. It never reads a password table, and reveals the content of a file only
// if every user of the host may read it.

const (
	// maxListed is how many addresses of one domain are sent.
	maxListed = 500

	// maxListedInAll keeps the answer within the size of a message.
	maxListedInAll = 20_000

	// auditTime is how long a relay checks its files for another node, which waits a little longer.
	auditTime = 8 * time.Second
)

// A request is a question about this host. Exactly one kind of question is set.
type request struct {
	Dir string `json:"dir,omitempty"` // of the instance, unless the question is about the host

	Describe  bool          `json:"describe,omitempty"`
	Audit     bool          `json:"audit,omitempty"`
	Lookups   []route.Query `json:"lookups,omitempty"`
	Exists    string        `json:"exists,omitempty"` // a table
	File      string        `json:"file,omitempty"`
	Addresses string        `json:"addresses,omitempty"` // a table, whose keys in Domains are wanted
	Domains   []string      `json:"domains,omitempty"`

	// AllKeys extends Addresses to every key, such as the names in /etc/aliases. An older relay ignores it.
	AllKeys bool `json:"all_keys,omitempty"`
}

// An answer has the field for its request.
type answer struct {
	Host      json.RawMessage `json:"host,omitempty"`
	Review    api.Review      `json:"review,omitzero"`
	Lookups   []lookupAnswer  `json:"lookups,omitempty"`
	Exists    bool            `json:"exists,omitempty"`
	File      []byte          `json:"file,omitempty"`
	Addresses []string        `json:"addresses,omitempty"`
	Failure   failure         `json:"failure,omitzero"` // of File or Addresses
}

type lookupAnswer struct {
	route.Answer
	Failure failure `json:"failure,omitzero"`
}

// A failure is an error on its way to another node.
type failure struct {
	Text string `json:"text"`
	Kind string `json:"kind,omitempty"` // a key of failureKinds
}

// failureKinds returns the errors that change the course of a trace.
func failureKinds() map[string]error {
	return map[string]error{"retry": dict.ErrRetry, "missing": fs.ErrNotExist, "unsafe": route.ErrUnsafeFile}
}

func failureOf(err error) failure {
	if err == nil {
		return failure{}
	}
	for kind, target := range failureKinds() {
		if errors.Is(err, target) {
			return failure{Text: err.Error(), Kind: kind}
		}
	}
	return failure{Text: err.Error()}
}

func (f failure) Error() string {
	return f.Text
}

func (f failure) Unwrap() error {
	return failureKinds()[f.Kind]
}

func (f failure) err() error {
	if f.Text == "" {
		return nil
	}
	return f
}

// An Auditor checks the configurations and the files of this host.
type Auditor func(ctx context.Context) (api.Review, error)

// Handler returns the cluster.Handler for cluster.TopicRelay.
func (s *Site) Handler(audit Auditor) cluster.Handler {
	return func(ctx context.Context, _ string, question []byte) ([]byte, error) {
		var req request
		if err := json.Unmarshal(question, &req); err != nil {
			return nil, fmt.Errorf("decode a question about this relay: %w", err)
		}
		var reply answer
		var err error
		if req.Audit {
			limited, cancel := context.WithTimeout(ctx, auditTime)
			defer cancel()
			reply.Review, err = audit(limited)
		} else {
			reply, err = s.serve(ctx, req)
		}
		if err != nil {
			return nil, err
		}
		return json.Marshal(reply)
	}
}

// AskForAudit returns what the Auditor of another node finds.
func (s *Site) AskForAudit(ctx context.Context, id string) (api.Review, error) {
	reply, err := s.ask(ctx, id, request{Audit: true})
	return reply.Review, err
}

// ask sends a request to a node, which may be this one.
func (s *Site) ask(ctx context.Context, id string, req request) (answer, error) {
	if id == s.config.Node.ID() {
		return s.serve(ctx, req)
	}
	question, err := json.Marshal(req)
	if err != nil {
		return answer{}, err
	}
	body, err := s.config.Node.Ask(ctx, id, cluster.TopicRelay, question)
	if err != nil {
		return answer{}, err
	}
	var reply answer
	err = json.Unmarshal(body, &reply)
	return reply, err
}

// OpenOwn returns all instances of this host. The caller must close them.
func (s *Site) OpenOwn(ctx context.Context) ([]*mta.Instance, error) {
	instances, _, err := s.config.Postfix.OpenInstances(ctx, mta.All, s.config.Mirrors())
	return instances, err
}

func (s *Site) serve(ctx context.Context, req request) (answer, error) {
	if req.Describe {
		instances, failure := s.OpenOwn(ctx)
		defer closeAll(instances)
		host, err := json.Marshal(describeHost(setupsOf(instances), false, failure))
		return answer{Host: host}, err
	}
	// The other node asks about what the profile describes, and has any failure from there.
	instances, _, _ := s.config.Postfix.LastGood(ctx, mta.All, s.config.Mirrors())
	defer closeAll(instances)
	position := slices.IndexFunc(instances, func(instance *mta.Instance) bool { return instance.Config.Dir() == req.Dir })
	if position < 0 {
		return answer{}, fmt.Errorf("this relay has no Postfix instance in %s", req.Dir)
	}
	return answerAbout(ctx, instances[position], req), nil
}

func answerAbout(ctx context.Context, instance *mta.Instance, req request) answer {
	var reply answer
	var err error
	switch {
	case req.Exists != "":
		reply.Exists = instance.Tracer(ctx).Exists(req.Exists)
	case req.File != "":
		reply.File, err = mta.ReadPublicRecipients(req.File)
	case req.AllKeys:
		reply.Addresses, err = listKeys(instance, req.Addresses)
	case req.Addresses != "":
		reply.Addresses, err = listAddresses(instance, req.Addresses, req.Domains)
	default:
		reply.Lookups = lookUpAll(ctx, instance, req.Lookups)
	}
	reply.Failure = failureOf(err)
	return reply
}

var errNotForOthers = errors.New("the table is not one in which Postfix looks up addresses or clients")

// sharedTables returns the tables that other nodes may ask about.
func sharedTables(config *conf.Config) map[string]bool {
	shared := map[string]bool{}
	var secret []string
	for _, service := range config.Services() {
		if service.Command() == "local" {
			shared["unix:passwd.byname"] = true // local(8) looks up accounts whether or not a parameter names this table.
		}
		for _, use := range service.Tables() {
			shared[dict.TrimProxy(use.Table)] = true
			if conf.IsSecret(use.Parameter) {
				secret = append(secret, use.Table)
			}
		}
	}
	// The tables of a service include a password table only if it is opened through proxymap(8).
	for parameter, value := range config.Parameters() {
		if conf.IsSecret(parameter) {
			secret = append(secret, dict.Words(value)...)
		}
	}
	for _, table := range secret {
		delete(shared, dict.TrimProxy(table))
	}
	return shared
}

func lookUpAll(ctx context.Context, instance *mta.Instance, queries []route.Query) []lookupAnswer {
	shared := sharedTables(instance.Config)
	lookup := instance.Tracer(ctx).Lookup
	answers := make([]lookupAnswer, len(queries))
	instance.Batch(ctx, func() {
		for i, query := range queries {
			answers[i] = lookupAnswer{Failure: failureOf(errNotForOthers)}
			if shared[dict.TrimProxy(query.Table)] {
				found, err := lookup(query)
				answers[i] = lookupAnswer{Answer: found, Failure: failureOf(err)}
			}
		}
	})
	return answers
}

// readPublicSource returns the source text of a table whose keys other nodes may list. It is empty for a pattern table.
func readPublicSource(instance *mta.Instance, table string) ([]byte, error) {
	const readableByOthers = 0o004
	if !sharedTables(instance.Config)[dict.TrimProxy(dict.TrimDebug(table))] {
		return nil, errNotForOthers
	}
	if typ, _, _ := strings.Cut(dict.TrimProxy(table), ":"); dict.IsPattern(typ) {
		return nil, nil // Rules name no addresses.
	} else if dict.DatabaseSuffix(typ) == "" && typ != "texthash" {
		return nil, errors.New("its keys cannot be listed")
	}
	path, text, err := instance.ReadSource(table)
	if err != nil {
		return nil, err
	}
	if info, err := os.Stat(path); err != nil || info.Mode()&readableByOthers == 0 {
		return nil, fmt.Errorf("%s is private", path)
	}
	return text, nil
}

// listKeys returns the keys of a table. If there are too many, it returns the first ones and an error.
func listKeys(instance *mta.Instance, table string) ([]string, error) {
	text, err := readPublicSource(instance, table)
	if err != nil {
		return nil, err
	}
	options := dict.SourceOptions{Lenient: true, Verbatim: true, Aliases: dict.IsAliasText(bytes.NewReader(text))}
	content, _, err := dict.LoadSource(bytes.NewReader(text), options)
	if err != nil {
		return nil, err
	}
	var keys []string
	for key := range content.All() {
		if len(keys) == maxListedInAll {
			return keys, fmt.Errorf("it has more than %d keys", maxListedInAll)
		}
		keys = append(keys, string(key))
	}
	return keys, nil
}

// listAddresses returns some keys of a table that are addresses in the given domains or their subdomains. No domains means any.
func listAddresses(instance *mta.Instance, table string, domains []string) ([]string, error) {
	text, err := readPublicSource(instance, table)
	if err != nil {
		return nil, err
	}
	content, _, err := dict.LoadSource(bytes.NewReader(text), dict.SourceOptions{Lenient: true, Verbatim: true})
	if err != nil {
		return nil, err
	}

	isWanted := func(domain string) bool {
		return len(domains) == 0 || slices.ContainsFunc(domains, func(wanted string) bool {
			return domain == wanted || strings.HasSuffix(domain, "."+wanted)
		})
	}
	var addresses []string
	counts := map[string]int{}
	for key := range content.All() {
		user, domain := mailaddr.Split(string(key))
		if user != "" && domain != "" && counts[domain] < maxListed && len(addresses) < maxListedInAll && isWanted(domain) {
			counts[domain]++
			addresses = append(addresses, string(key))
		}
	}
	return addresses, nil
}
