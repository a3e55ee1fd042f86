import com.example.holdfast.Holdfast;
import jakarta.servlet.Filter;
import jakarta.servlet.FilterChain;
import jakarta.servlet.ServletRequest;
import jakarta.servlet.ServletResponse;
import java.io.IOException;
import java.util.concurrent.locks.Lock;

/** A web application with a static client, which it uses on Tomcat's pooled threads. */
public final class LockingFilter implements Filter {
  private static final Holdfast CLIENT = Holdfast.create();

  @Override
  public void doFilter(ServletRequest request, ServletResponse response, FilterChain chain) throws IOException {
    Lock lock = CLIENT.getLock("app/tomcat");
    lock.lock();
    lock.unlock();
    response.getWriter().print("locked by " + Holdfast.class.getClassLoader().getClass().getSimpleName());
  }

  @Override
  public void destroy() {
    CLIENT.close();
  }
}
