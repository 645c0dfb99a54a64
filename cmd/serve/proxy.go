package serve

import (
	"errors"
	"fmt"

	"rollcall/gateway/front"
)

// ProxyFlags say which reverse proxies stand before the node.
type ProxyFlags struct {
	TrustedProxy  []string `name:"trusted-proxy" placeholder:"CIDR" help:"Address or network of a reverse proxy whose X-Forwarded-For and Forwarded are believed. Repeatable."`
	ProxyProtocol bool     `name:"proxy-protocol" help:"Read the PROXY protocol, version 1 or 2, on connections of trusted proxies."`
}

func (p *ProxyFlags) proxies() (front.Proxies, error) {
	proxies, err := front.ParseProxies(p.TrustedProxy)
	if err != nil {
		return nil, fmt.Errorf("--trusted-proxy: %w", err)
	}
	if p.ProxyProtocol && len(proxies) == 0 {
		return nil, errors.New("--proxy-protocol needs --trusted-proxy: else every client could name its own address")
	}
	return proxies, nil
}
