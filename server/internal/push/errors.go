package push

import (
	"errors"

	"github.com/cachedserver/cached/protocol"
)

const errPublishUnknown = protocol.Error("UNKNOWNOUTCOME The message may or may not be delivered: the node that orders messages did not reply")

var errMessageGap = errors.New("disconnected the subscriber because it may have missed a message")
