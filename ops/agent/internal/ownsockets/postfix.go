package ownsockets

// If the agent listens for Postfix on sockets of its own, master(8) tells it nothing about that Postfix. This file reads what the sockets
// need from main.cf, such as proxy_read_maps and ipc_timeout. A zero postcmd.Instance means that these parameters are not known.

import (
	"cmp"
	"context"

	"postraft/ops/agent/config"
	"postraft/ops/api"
	"postraft/ops/relays/mta"
	"postraft/proxy/postcmd"
)

// fallbackMailVersion is the version of Postfix that is assumed if none is installed.
const fallbackMailVersion = "3.7"

// PostfixInstance returns the parameters with which the agent starts or reloads. It fails only if the sockets would be useless without
// them.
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
