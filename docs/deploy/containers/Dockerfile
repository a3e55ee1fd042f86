# Builds an image from the release archive for the target architecture, x64 or arm64:
#   npm run release && docker build -f docs/deploy/containers/Dockerfile -t holdfast .
FROM debian:12-slim AS unpack
COPY release/holdfast-*-linux-*.tar.gz /release/
RUN mkdir /opt/holdfast \
  && tar -xzf /release/holdfast-*-linux-"$(dpkg --print-architecture | sed s/amd64/x64/)".tar.gz -C /opt/holdfast --strip-components=1

FROM debian:12-slim
COPY --from=unpack /opt/holdfast /opt/holdfast
RUN ln -s /opt/holdfast/bin/holdfast /usr/bin/holdfast \
  && useradd --uid 1000 holdfast \
  && install -d -o holdfast -g holdfast -m 700 /var/lib/holdfast
# Numeric, because Kubernetes cannot verify that a name is not root, and Compose 2.40.1 fails on one.
USER 1000:1000
VOLUME /var/lib/holdfast
ENV HOLDFAST_CONFIG=/etc/holdfast/cluster.yaml HOLDFAST_DATA=/var/lib/holdfast/node
# The client port and the peer port.
EXPOSE 7400 7410
CMD ["sh", "-c", ". /opt/holdfast/docs/deploy/helm/files/supervise.sh && run_node"]
