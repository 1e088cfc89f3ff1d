package apply

// Equal answers of the tables do not show that mail is still delivered, because a delivery agent may be unable to use a raft table. For
// example, virtual(8) exits at proxy:raft:boxes. Every master.cf has that daemon, and whether it gets mail depends on the content of the
// tables:
//
//	main.cf        virtual_transport = lmtp:unix:private/dovecot
//	transport(5)   example.org   virtual:
//
// This file reads those tables, so that the plan can give virtual(8) a mirror. After the switch, it compares what each daemon that gets
// mail can do with what it could do before.

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/internal/relay/mta"
	"postraft/ops/route/conf"
	"postraft/proxy"
	"postraft/proxy/postcmd"
)

// A deliveryModel is an instance as its files are at one moment, with the means to read its tables.
type deliveryModel struct {
	setup    mta.Setup
	smtputf8 bool
	agent    *client.Client
	tables   []fsm.TableInfo // of the agent
}

// readDeliveryModel reads the present files of a host's instance. status is that of the agent, or zero if it is down.
func readDeliveryModel(ctx context.Context, host *observe.Host, agent *client.Client, status api.Status) (*deliveryModel, error) {
	instance, err := openInstance(ctx, host.Settings.Dir(), status)
	if err != nil {
		return nil, err
	}
	instance.Close() // Only its Setup is needed.
	return &deliveryModel{setup: instance.Setup, smtputf8: host.Settings.UTF8(), agent: agent, tables: status.Tables}, nil
}

// openInstance reads the files of an instance, whose agent has the given status. The caller must close the result.
func openInstance(ctx context.Context, configDir string, status api.Status) (*mta.Instance, error) {
	aliases := proxy.Aliases{}
	for _, alias := range status.Aliases {
		aliases[alias.Name] = alias.Table
	}
	var host mta.Host
	host.Configure(mta.Settings{ConfigDir: configDir, Aliases: aliases})
	return host.Open(ctx)
}

// findVirtualUse finds out whether virtual(8) gets mail.
func findVirtualUse(ctx context.Context, host *observe.Host, agent *client.Client) observe.DaemonUse {
	settings := host.Settings
	transport, _, _ := strings.Cut(settings.Value("virtual_transport"), ":")
	if service, _ := settings.Service(transport + "/unix"); service.Command() == "virtual" {
		return observe.InUse
	}
	hasMailboxes := slices.ContainsFunc(settings.Parameters, func(parameter *observe.Parameter) bool {
		return parameter.Name == "virtual_mailbox_maps" && parameter.Expanded != ""
	})
	if !hasMailboxes {
		return observe.Idle
	}

	model, err := readDeliveryModel(ctx, host, agent, host.Agent.Status)
	if err != nil {
		return observe.InUse // A needless mirror does no harm.
	}
	routes := model.routes(ctx)
	for _, service := range model.setup.Config.Services() {
		if service.Command() == "virtual" && mayGetMail(service, routes) {
			return observe.InUse
		}
	}
	return observe.Idle
}

// mayGetMail reports whether mail may reach a service that serves no address class. If somebody has set virtual(8) up, a table that
// cannot be listed may well name it.
func mayGetMail(service *conf.Service, routes mta.Routes) bool {
	isSetUp := service.Command() == "virtual" && service.Value("virtual_mailbox_base") != "" && service.Value("virtual_uid_maps") != ""
	return routes.Reach(service) || !routes.IsComplete && isSetUp
}

// routes reads the routes of the instance. A table on a server counts as unknown, because others can add a route there at any time.
func (m *deliveryModel) routes(ctx context.Context) mta.Routes {
	return mta.FindRoutes(m.setup.Config, func(use catalog.Use) (mta.Listing, bool) {
		if raftTable := m.setup.RaftTable(use.Table); raftTable != "" {
			return m.listRaftTable(ctx, raftTable)
		}
		name, err := dict.ParseName(dict.TrimProxy(use.Table))
		isFile := dict.DatabaseSuffix(name.Type) != "" || name.Type == "texthash" || dict.IsPattern(name.Type)
		if err != nil || !isFile {
			return mta.Listing{}, false
		}
		return m.listFile(ctx, name)
	})
}

// listFile returns the entries of a file. On a further relay, Postfix will get the raft table of that name, which may have more.
func (m *deliveryModel) listFile(ctx context.Context, name dict.Name) (mta.Listing, bool) {
	source, err := load.Table(ctx, postcmd.Commands(m.setup.Config.Dir()), name, m.smtputf8)
	if err != nil {
		return mta.Listing{}, false
	}
	listings := []mta.Listing{{Type: source.Type, Entries: source.All}}
	if shared, exists := m.listRaftTable(ctx, filepath.Base(name.Map)); exists && shared.Type == source.Type {
		listings = append(listings, shared)
	}
	entries := func(yield func(key, value []byte) bool) {
		for _, listing := range listings {
			for key, value := range listing.Entries {
				if !yield(key, value) {
					return
				}
			}
		}
	}
	return mta.Listing{Type: source.Type, Entries: entries}, true
}

func (m *deliveryModel) listRaftTable(ctx context.Context, name string) (mta.Listing, bool) {
	i := slices.IndexFunc(m.tables, func(info fsm.TableInfo) bool { return info.Name == name })
	if i < 0 {
		return mta.Listing{}, false
	}
	entries := new(packed.Table).Edit()
	err := m.agent.WithTimeout(load.TransferTimeout).Entries(ctx, name, nil, func(key, value []byte) error {
		entries.Put(key, value)
		return nil
	})
	return mta.Listing{Type: m.tables[i].Type, Entries: entries.Table().All()}, err == nil
}

// addDeliveryCheck makes some stages fail if a daemon that gets mail has a problem afterwards that it does not have now.
func (r *Relay) addDeliveryCheck(ctx context.Context, stages []rollout.Stage) error {
	before, err := readDeliveryModel(ctx, r.Host, r.config.Agent, r.Host.Agent.Status)
	if err != nil {
		return fmt.Errorf("read the configuration of Postfix: %w", err)
	}
	for i, stage := range stages {
		stages[i].Verify = func(ctx context.Context) error {
			if stage.Verify != nil {
				if err := stage.Verify(ctx); err != nil {
					return err
				}
			}
			return r.verifyDelivery(ctx, before)
		}
	}
	return nil
}

func (r *Relay) verifyDelivery(ctx context.Context, before *deliveryModel) error {
	status, err := r.config.Agent.Status(ctx)
	if err != nil {
		return err
	}
	after, err := readDeliveryModel(ctx, r.Host, r.config.Agent, status)
	if err != nil {
		return err
	}
	return after.compareWith(ctx, before)
}

// compareWith returns an error for the first daemon that gets mail, and has a problem that it did not have before.
func (m *deliveryModel) compareWith(ctx context.Context, before *deliveryModel) error {
	var earlier []conf.Problem
	for _, service := range before.setup.Config.Services() {
		earlier = append(earlier, service.Check(nil)...)
	}
	used := m.setup.Config.UsedServices()
	for _, service := range m.setup.Config.Services() {
		problem, isNew := newProblemOf(service, earlier)
		if !isNew {
			continue
		}
		if slices.Contains(used, service) || mayGetMail(service, m.routes(ctx)) {
			return fmt.Errorf("the service %s would hold mail, because %s", service, problem.Message)
		}
	}
	return nil
}

// newProblemOf returns a serious problem of a service that is not among the earlier ones. The names of its tables may have changed.
func newProblemOf(service *conf.Service, earlier []conf.Problem) (problem conf.Problem, exists bool) {
	for _, problem := range service.Check(nil) {
		isKnown := slices.ContainsFunc(earlier, func(other conf.Problem) bool {
			return other.Service == problem.Service && other.Parameter == problem.Parameter
		})
		if problem.IsSerious() && !isKnown {
			return problem, true
		}
	}
	return conf.Problem{}, false
}
