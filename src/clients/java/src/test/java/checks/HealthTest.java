package checks;

import static checks.Checks.expect;
import static checks.Checks.expectThrows;

import com.example.holdfast.Holdfast;
import com.example.holdfast.UnavailableException;
import java.util.List;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.Timeout;

/** The health check at nodes without a leader, against scripted servers. */
public final class HealthTest {
  @Rule
  public final Timeout timeout = Timeout.seconds(60);

  @Test
  public void passesIfALaterEndpointKnowsALeader() throws Exception {
    try (MockNode cutOff = new MockNode(request -> view("n1", null));
        MockNode healthy = new MockNode(request -> view("n2", "'n2'"));
        Holdfast client = Holdfast.builder().endpoints(cutOff.url(), healthy.url()).build()) {
      client.checkHealth();
      expect(List.of(true, 1), List.of(cutOff.requests.size() > 0, healthy.requests.size()));
    }
  }

  @Test
  public void reportsNoLeaderAfterTwoRotations() throws Exception {
    try (MockNode balancer = new MockNode(request -> view("n1", null));
        Holdfast client = Holdfast.builder().endpoints(balancer.url()).build()) {
      expect("the cluster has no leader", expectThrows(UnavailableException.class, client::checkHealth).getMessage());
      expect(3, balancer.connections.size());
    }
  }

  @Test
  public void reportsNoLeaderIfTheOtherEndpointsFail() throws Exception {
    try (MockNode cutOff = new MockNode(request -> view("n1", null));
        MockNode hung = new MockNode(request -> "");
        MockNode broken = new MockNode(request -> MockNode.THEN_CLOSE);
        Holdfast client = Holdfast.builder().endpoints(cutOff.url(), hung.url(), broken.url()).build()) {
      expect("the cluster has no leader", expectThrows(UnavailableException.class, client::checkHealth).getMessage());
    }
  }

  private static String view(String node, String leader) {
    String body = "{'clusterId':'c','term':1,'leader':" + leader + ",'members':[{'id':'n1'},{'id':'n2'},{'id':'n3'}]}";
    return MockNode.response(200, body.replace('\'', '"')).replace(MockNode.NODE, "Holdfast-Node: " + node + "\r\n");
  }
}
