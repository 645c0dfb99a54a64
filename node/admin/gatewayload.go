package admin

import "context"

const gatewayLoadTopic = "gateway-load"

// GatewayLoad is what a gateway tells the others, so that they can compare their clients with its own.
type GatewayLoad struct {
	Movable int  `json:"movable"` // the number of clients that may as well be at another gateway
	Accepts bool `json:"accepts"` // it serves, and has memory for more
}

// GatewayLoad asks a member for its load. A member of 1.1.0 answers with an error.
func (a *API) GatewayLoad(ctx context.Context, member string) (GatewayLoad, error) {
	return askNode[GatewayLoad](ctx, a.surveyor, member, gatewayLoadTopic, nil)
}

func (a *API) localGatewayLoad(context.Context, struct{}) (GatewayLoad, error) {
	return a.config.GatewayLoad(), nil
}
