package replicas_test

import (
	"os"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

func TestMain(m *testing.M) {
	suite.Waiting()
	suite.CollectSeldom()
	os.Exit(m.Run())
}
