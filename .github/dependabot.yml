version: 2
updates:
  - package-ecosystem: npm
    directory: /
    schedule: { interval: weekly }
    groups:
      bundled: { dependency-type: production, update-types: [minor, patch] }
      development: { dependency-type: development, update-types: [minor, patch] }
    ignore:
      # The types of the oldest supported Node.js keep newer APIs out.
      - { dependency-name: "@types/node", update-types: ["version-update:semver-major"] }
      # Later versions need Node.js 22.
      - { dependency-name: light-my-request }
  - { package-ecosystem: gomod, directory: /src/clients/go, schedule: { interval: monthly } }
  - { package-ecosystem: maven, directory: /src/clients/java, schedule: { interval: monthly } }
  - { package-ecosystem: pip, directory: /src/clients/python, schedule: { interval: monthly } }
  - { package-ecosystem: docker, directory: /docs/deploy/containers, schedule: { interval: monthly } }
  - { package-ecosystem: github-actions, directory: /, schedule: { interval: monthly } }
