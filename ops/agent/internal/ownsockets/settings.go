package ownsockets

import (
	"postraft/dict"
	"postraft/ops/agent/config"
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
