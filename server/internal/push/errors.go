package push

import (
	"errors"

	"github.com/cachedserver/cached/protocol"
)

const errPublishUnknown = protocol.Error("UNKNOWNOUTCOME The message may or may not be delivered, because this node reaches fewer than half of the nodes")

const errPublishCutOff = protocol.Error("CLUSTERDOWN The message was not published, because this node reaches fewer than half of the nodes")

var errUnclaimed = errors.New("disconnected the client because its messages may not reach the other nodes")

var errMessageGap = errors.New("disconnected the subscriber because it may have missed a message")
