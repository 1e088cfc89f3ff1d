package apply

// This file finds out which of Postfix's delivery daemons get mail. That matters for virtual(8), which refuses to use a proxy: table such as
// proxy:raft:boxes. If it gets mail, the migration must give it a mirror.
//
// Every master.cf has that daemon, and main.cf alone does not tell whether it is used, because a table can send mail there:
//
//	main.cf        virtual_transport = lmtp:unix:private/dovecot
//	transport(5)   example.org   virtual:
//
// So a deliveryModel also reads the tables that can name a transport. "Agent" means postraft's agent here, and never a delivery agent.

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/mta"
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

// isVirtualInUse reports whether virtual(8) gets mail, or a table that cannot be listed may send mail there.
func isVirtualInUse(ctx context.Context, host *observe.Host, agent *client.Client) bool {
	settings := host.Settings
	transport, _, _ := strings.Cut(settings.Value("virtual_transport"), ":")
	if service, _ := settings.Service(transport + "/unix"); service.Command() == "virtual" {
		return true
	}
	hasMailboxes := slices.ContainsFunc(settings.Parameters, func(parameter *observe.Parameter) bool {
		return parameter.Name == "virtual_mailbox_maps" && parameter.Expanded != ""
	})
	if !hasMailboxes {
		return false
	}

	model, err := readDeliveryModel(ctx, host, agent, host.Agent.Status)
	if err != nil {
		return true // A needless mirror does no harm.
	}
	routes := model.routes(ctx)
	for _, service := range model.setup.Config.Services() {
		if service.Command() == "virtual" && mayGetMail(service, routes) {
			return true
		}
	}
	return false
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
		if err != nil || !adoptedfile.HasSourceText(name.Type) {
			return mta.Listing{}, false
		}
		return m.listFile(ctx, name)
	})
}

// listFile returns the entries of a file. If another relay has already migrated a file of that name, this one is about to use
// that raft table, so its entries are included.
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
