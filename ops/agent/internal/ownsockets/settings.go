package ownsockets

import (
	"cmp"
	"context"

	"postraft/dict"
	"postraft/ops/agent/internal/config"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/mta"
	"postraft/proxy"
	"postraft/proxy/postcmd"
)

// fallbackMailVersion is the version of Postfix that is assumed if none is installed.
const fallbackMailVersion = "3.7"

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

func unbraceAll(words []string) []string {
	var unbraced []string
	for _, word := range words {
		unbraced = append(unbraced, dict.Unbrace(word))
	}
	return unbraced
}

// Approval returns the tables that are approved for reading or writing on the agent's own sockets.
// A list in postraft.cf takes precedence over that of Postfix.
func (s Settings) Approval(write bool, instance postcmd.Instance) *proxy.Approval {
	ownList, postfixList := s.Reloadable.ReadMaps, instance.ReadMaps
	if write {
		ownList, postfixList = s.Reloadable.WriteMaps, instance.WriteMaps
	}
	if ownList == "" && instance != (postcmd.Instance{}) {
		return proxy.ParseApproval(postfixList)
	}
	approval := proxy.ParseApproval(ownList)
	approval.File = "postraft.cf"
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

// PostfixInstance returns the settings of this host's Postfix. Only the agent's own sockets need them, so the result is zero if there are
// none. It fails only if those sockets would then deny every table; otherwise the running agent warns.
func (s Settings) PostfixInstance(ctx context.Context, host *mta.Host) (postcmd.Instance, error) {
	if len(s.Fixed.ProxymapSockets) == 0 && len(s.Fixed.ProxywriteSockets) == 0 {
		return postcmd.Instance{}, nil
	}
	instance, err := s.ReadPostfixInstance(ctx, host)
	if err != nil && s.OwnReadApproval() == nil {
		return postcmd.Instance{}, err
	}
	return instance, nil
}

// ReadPostfixInstance returns the settings in the last good snapshot of postfix_config. Without that setting it reads the default
// instance, and returns a zero Instance if there is none.
func (s Settings) ReadPostfixInstance(ctx context.Context, host *mta.Host) (postcmd.Instance, error) {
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
	if len(s.Fixed.ProxymapSockets) == 0 && len(s.Fixed.ProxywriteSockets) == 0 {
		return s.Fixed.MailVersion
	}
	return cmp.Or(s.Fixed.MailVersion, fallbackMailVersion)
}
