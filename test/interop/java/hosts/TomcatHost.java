import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.InputStream;
import java.lang.ref.WeakReference;
import java.net.URI;
import org.apache.catalina.core.StandardContext;
import org.apache.catalina.servlets.DefaultServlet;
import org.apache.catalina.startup.Tomcat;
import org.apache.tomcat.util.descriptor.web.FilterDef;
import org.apache.tomcat.util.descriptor.web.FilterMap;

/** Deploys the application in the given directory, undeploys it, and waits until its class loader is collected. */
final class TomcatHost {
  private TomcatHost() {}

  public static void main(String[] args) throws Exception {
    Tomcat tomcat = new Tomcat();
    tomcat.setBaseDir(args[0]);
    tomcat.setPort(0);
    tomcat.getConnector().setProperty("address", "127.0.0.1");
    tomcat.start();
    WeakReference<ClassLoader> loader = deployAndUndeploy(tomcat, args[0]);
    for (int i = 0; i < 100 && loader.get() != null; i++) {
      System.gc();
      Thread.sleep(100);
    }
    System.out.println("collected: " + (loader.get() == null));
    System.exit(0);
  }

  private static WeakReference<ClassLoader> deployAndUndeploy(Tomcat tomcat, String directory) throws Exception {
    StandardContext context = new StandardContext();
    context.setPath("/app");
    context.setDocBase(directory);
    context.addLifecycleListener(new Tomcat.FixContextListener());
    context.setIgnoreAnnotations(true);
    Tomcat.addServlet(context, "default", new DefaultServlet());
    context.addServletMappingDecoded("/", "default");
    FilterDef filter = new FilterDef();
    filter.setFilterName("locking");
    filter.setFilterClass("LockingFilter");
    context.addFilterDef(filter);
    FilterMap mapping = new FilterMap();
    mapping.setFilterName("locking");
    mapping.addURLPattern("/*");
    context.addFilterMap(mapping);
    tomcat.getHost().addChild(context);
    URI page = URI.create("http://127.0.0.1:" + tomcat.getConnector().getLocalPort() + "/app/");
    try (InputStream in = page.toURL().openStream()) {
      System.out.println(new String(in.readAllBytes(), UTF_8));
    }
    WeakReference<ClassLoader> loader = new WeakReference<>(context.getLoader().getClassLoader());
    tomcat.getHost().removeChild(context);
    return loader;
  }
}
