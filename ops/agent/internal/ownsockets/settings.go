package ownsockets

import (
	"cmp"
	"context"

	"postraft/dict"
	"postraft/ops/agent/config"
	"postraft/ops/api"
	"postraft/ops/relays/mta"
	"postraft/proxy"
	"postraft/proxy/postcmd"
)

// Settings are the settings from which the sockets are configured.
type Settings struct {
	Fixed      *config.Fixed
	Reloadable *config.Reloadable
}

// ServiceSettings are the settings of the proxymap or the proxywrite service.
type ServiceSettings struct {
	Name        string // proxymap or proxywrite
	Write       bool
	Paths       []string
	Passthrough string // the socket of the stock service; may be empty
}

// Services returns the settings of the proxymap and the proxywrite service.
func (s Settings) Services() []ServiceSettings {
	return []ServiceSettings{
		{
			Name:        "proxymap",
			Paths:       unbraceAll(s.Fixed.ProxymapSockets),
			Passthrough: s.Fixed.PassthroughRead,
		},
		{
			Name:        "proxywrite",
			Write:       true,
			Paths:       unbraceAll(s.Fixed.ProxywriteSockets),
			Passthrough: s.Fixed.PassthroughWrite,
		},
	}
}

// hasSockets reports whether the agent listens for Postfix on any socket of its own.
func (s Settings) hasSockets() bool {
	return len(s.Fixed.ProxymapSockets) > 0 || len(s.Fixed.ProxywriteSockets) > 0
}

// unbraceAll removes the braces that a path with white space has in a list, as in {/my queue/private/proxymap}.
func unbraceAll(words []string) []string {
	var unbraced []string
	for _, word := range words {
		unbraced = append(unbraced, dict.Unbrace(word))
	}
	return unbraced
}

// Like proxymap(8), the agent lets Postfix open only approved tables. On the agent's own sockets, the first of these decides:
//
//  1. approve_all_raft in postraft.cf
//  2. proxy_read_maps or proxy_write_maps in postraft.cf
//  3. the parameter of the same name in main.cf

// Approval returns the tables that are approved for reading or writing on the agent's own sockets.
// instance has the lists in main.cf, and is zero if those are not known.
func (s Settings) Approval(write bool, instance postcmd.Instance) *proxy.Approval {
	if s.Reloadable.ApproveRaft {
		return proxy.ApproveAllRaft()
	}
	ownList, postfixList := s.Reloadable.ReadMaps, instance.ReadMaps
	if write {
		ownList, postfixList = s.Reloadable.WriteMaps, instance.WriteMaps
	}
	if ownList == "" && instance != (postcmd.Instance{}) {
		return proxy.ParseApproval(postfixList)
	}
	approval := proxy.ParseApproval(ownList)
	approval.File = "postraft.cf" // A denial names the file to correct.
	return approval
}

// OwnReadApproval returns the tables that postraft.cf approves on the proxymap sockets, or nil if it leaves that to main.cf.
func (s Settings) OwnReadApproval() *proxy.Approval {
	switch {
	case s.Reloadable.ApproveRaft:
		return proxy.ApproveAllRaft()
	case s.Reloadable.ReadMaps != "":
		return proxy.ParseApproval(s.Reloadable.ReadMaps)
	default:
		return nil
	}
}

// If the agent listens for Postfix on sockets of its own, master(8) tells it nothing about that Postfix. Settings reads what the sockets
// need from main.cf, such as proxy_read_maps and ipc_timeout. A zero postcmd.Instance means that these parameters are not known.

// fallbackMailVersion is the version of Postfix that is assumed if none is installed.
const fallbackMailVersion = "3.7"

// PostfixInstance returns the parameters with which the agent starts or reloads. It fails only if the sockets would be useless without them.
func (s Settings) PostfixInstance(ctx context.Context, host *mta.Host) (postcmd.Instance, error) {
	if !s.hasSockets() {
		return postcmd.Instance{}, nil
	}
	instance, err := s.ReadMainCF(ctx, host)
	if err != nil && s.OwnReadApproval() != nil {
		// postraft.cf approves the tables itself, so lookups work. The running agent warns about main.cf.
		return postcmd.Instance{}, nil
	}
	return instance, err
}

// ReadMainCF returns the parameters in the last valid main.cf in postfix_config. Without that setting it reads the default
// instance, and returns a zero Instance if there is none.
func (s Settings) ReadMainCF(ctx context.Context, host *mta.Host) (postcmd.Instance, error) {
	if err := host.Renew(ctx); err != nil {
		return postcmd.Instance{}, config.Errorf("read the configuration of Postfix: %v", err)
	}
	instance, err := host.LastGoodIn(ctx, s.Reloadable.PostfixConfig)
	if err != nil && s.Reloadable.PostfixConfig == "" {
		return postcmd.Instance{}, nil
	}
	if err != nil {
		return postcmd.Instance{}, config.Errorf("postfix_config: %s", api.Classify(err).Text)
	}
	defer instance.Close()
	return postcmd.NewInstance(instance.Config.Value), nil
}

// NewPostfixHost returns the host for a caller that has no running agent. It saves nothing.
func (s Settings) NewPostfixHost() *mta.Host {
	host := &mta.Host{}
	host.Configure(mta.Settings{ConfigDir: s.Reloadable.PostfixConfig, DataDir: s.Fixed.Node.DataDir, MailVersion: s.AssumedMailVersion()})
	return host
}

// AssumedMailVersion returns the version of a Postfix that is not installed beside the agent. It is empty if nothing depends on it.
func (s Settings) AssumedMailVersion() string {
	if !s.hasSockets() {
		return s.Fixed.MailVersion
	}
	return cmp.Or(s.Fixed.MailVersion, fallbackMailVersion)
}
