package source

import (
	"context"
	"net"
	"slices"
	"strings"
)

// A database moves by a change of its host name, and the previous server often keeps running with outdated data. So a connection is
// used again only while its names have the addresses that they had at the login.

// resolve returns the sorted addresses of some host names. Paths of sockets have none.
func resolve(ctx context.Context, names []string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	var addresses []string
	for _, name := range names {
		if name == "" || strings.HasPrefix(name, "/") {
			continue
		}
		found, err := net.DefaultResolver.LookupHost(ctx, name)
		if err != nil {
			return nil, err
		}
		addresses = append(addresses, found...)
	}
	slices.Sort(addresses)
	return addresses, nil
}

// hasMoved reports whether a new connection might reach another server. While the names do not resolve, it would reach none.
func (c *connection) hasMoved(ctx context.Context) bool {
	addresses, err := resolve(ctx, c.names)
	return err == nil && !slices.Equal(addresses, c.addresses)
}

// hostNames returns the names that a login resolves for a word of "hosts" or "server_host". The login reports any error in the settings.
func (f *file) hostNames(host string) []string {
	switch f.kind {
	case kindMySQL:
		options, _ := f.mysqlOptions()
		_, address := mysqlAddress(host, options)
		name, _ := splitHost(address)
		return []string{name}
	case kindPgSQL:
		config, err := f.pgsqlConfig(host)
		if err != nil {
			return nil
		}
		names := []string{config.Host}
		for _, other := range config.Fallbacks {
			names = append(names, other.Host)
		}
		return slices.Compact(names)
	default:
		scheme, address, isURL := strings.Cut(host, "://")
		if !isURL {
			address = host
		} else if strings.EqualFold(scheme, "ldapi") {
			return nil
		}
		address, _, _ = strings.Cut(address, "/")
		name, _ := splitHost(address)
		return []string{strings.Trim(name, "[]")}
	}
}
